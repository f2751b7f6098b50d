package run

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirmq/weir/sim/cluster"
	"github.com/weirmq/weir/sim/workload"
)

// featureWork returns the work that a sweep requires of each feature, and how much of it there was.
func (s *Summary) featureWork() (list []happening) {
	for _, name := range workload.RequiredWork(s.Cluster != nil) {
		list = append(list, happening{name, s.Work[name]})
	}
	if s.Done() < manySeeds {
		return list
	}
	for _, name := range s.windowNames() {
		list = append(list, happening{"faults in the window " + name, s.Windows[name].TotalHits()})
	}
	return list
}

// windowNames lists the windows that the sweep's seeds aim at.
func (s *Summary) windowNames() []string {
	if s.core {
		return workload.CoreWindowNames()
	}
	return workload.WindowNames(s.Cluster != nil)
}

// writeAimed prints one line about the protocol windows.
func (s *Summary) writeAimed(b *strings.Builder) {
	names := s.windowNames()
	faults, windows := 0, 0
	for _, name := range names {
		hits := s.Windows[name].TotalHits()
		faults += hits
		windows += min(hits, 1)
	}
	if faults > 0 {
		fmt.Fprintf(b, "aimed %d faults inside %d of %d protocol windows\n", faults, windows, len(names))
	}
}

// writeWork lists what each feature did, and how often each window was entered and hit.
func (s *Summary) writeWork(b *strings.Builder) {
	if len(s.Work) > 0 {
		b.WriteString("work of the features:\n")
	}
	for _, name := range slices.Sorted(maps.Keys(s.Work)) {
		fmt.Fprintf(b, "  %9d  %s\n", s.Work[name], name)
	}
	if len(s.Windows) == 0 {
		return
	}
	fmt.Fprintf(b, "%-24s %10s", "protocol window", "entered")
	for _, kind := range workload.AimedFaults() {
		fmt.Fprintf(b, " %6s", kind)
	}
	for _, name := range s.windowNames() {
		fmt.Fprintf(b, "\n%-24s %10d", name, s.Windows[name].Entered)
		for _, kind := range workload.AimedFaults() {
			fmt.Fprintf(b, " %6d", s.Windows[name].Hits[kind])
		}
	}
	b.WriteByte('\n')
}

// writeInternalCalls counts the call sites that lack an injected outcome, and with details names them.
func (s *Summary) writeInternalCalls(b *strings.Builder, details bool) {
	if len(s.calls) == 0 {
		return
	}
	list, sites := s.calls.NeverFailed()
	var uncalled []string
	for _, site := range list {
		if site.Calls == 0 {
			uncalled = append(uncalled, site.Site)
		}
	}
	fmt.Fprintf(b, "internal calls: %d of %d sites never failed in some way; %d of them were never called\n",
		len(list), sites, len(uncalled))
	if !details {
		return
	}
	for _, site := range list {
		if site.Calls > 0 {
			fmt.Fprintf(b, "  %-36s %8d calls, never %s\n", site.Site, site.Calls, strings.Join(site.Outcomes, ", "))
		}
	}
	if len(uncalled) > 0 {
		writeList(b, "never called", uncalled)
	}
}

// pendingEvents counts the events of brokers and partitions that met records pending upload.
func (s *Summary) pendingEvents() (list []happening) {
	for _, name := range []string{
		cluster.WorkPendingKills, cluster.WorkPendingLosses, cluster.WorkPendingNotices, cluster.WorkPendingPauses,
		cluster.WorkPendingMoves,
	} {
		list = append(list, happening{name, s.Work[name]})
	}
	return list
}

func (s *Summary) writePending(b *strings.Builder) {
	if w := s.Work; s.Cluster != nil {
		fmt.Fprintf(b, "with records pending upload: %d kills, %d silent losses, %d notices, %d pauses, %d moves\n",
			w[cluster.WorkPendingKills], w[cluster.WorkPendingLosses], w[cluster.WorkPendingNotices],
			w[cluster.WorkPendingPauses], w[cluster.WorkPendingMoves])
	}
}

// writeTimers names the server's long timers that no seed made fire.
func (s *Summary) writeTimers(b *strings.Builder) {
	if names := workload.UnfiredTimers(s.Work); len(names) > 0 && len(s.Work) > 0 {
		fmt.Fprintf(b, "long timers that never fired: %s\n", strings.Join(names, ", "))
	}
}
