package seedpage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/timeline/recording"
	"github.com/weirmq/weir/sim/workload"
)

// background are the faults that happen all the time, and so explain no particular failure.
var background = []fault.Kind{
	fault.Buggify, fault.Backpressure, fault.TinySettings, fault.PacketDelay, fault.DiskSlow, fault.StoreSlow,
	fault.SlowConsumer, fault.RepeatInit, fault.HalfOpen,
}

// families name the lanes that sum up the faults, by the first letter of their codes.
var families = map[byte]string{
	'C': "clocks and pauses", 'D': "disks", 'I': "internal calls", 'K': "clients", 'M': "operator mistakes",
	'N': "network", 'O': "object store", 'P': "processes",
}

// forEver is longer than any run.
const forEver = 24 * time.Hour

// delays hold up one call for a time. The time of other faults that are no window is not a period of the run.
var delays = []fault.Kind{
	fault.DiskSlow, fault.DiskStall, fault.PacketDelay, fault.StoreSlow, fault.CallSlow, fault.ProcessStop,
}

// drawFaults gives each kind of fault a lane. The faults of some nodes become a failure's context; nil means all.
func (d *drawing) drawFaults(nodes []string) {
	roleOn := func(machines ...string) timeline.Role {
		if nodes == nil || slices.ContainsFunc(machines, func(m string) bool { return slices.Contains(nodes, m) }) {
			return timeline.Context
		}
		return timeline.Unrelated
	}
	for _, count := range d.result.Fired {
		if count.Count > 0 { // some are only counted, and still need their line in the legend
			d.faultLane(count.Fault)
		}
	}
	for _, f := range d.kept.Faults {
		item := faultItem(f, d.chart.Whole.To)
		// The far clients stay cut off to the end, so their faults would be among the steps of every late failure.
		isAside := f.Step.Target == "" || strings.Contains(f.Step.Target, workload.FarClients)
		if !isAside && !slices.Contains(background, f.Step.Kind) {
			item.Role = roleOn(machinesOf(f, nodes)...)
		}
		d.faultLane(f.Step.Kind).Add(item)
	}
	for i := range d.result.Strikes {
		s := &d.result.Strikes[i]
		lane := d.chart.Lane(timeline.Faults, string(s.Strike.Kind))
		lane.About = strikeMeanings[s.Strike.Kind]
		item := timeline.Item{From: s.At.Sub(0), To: s.At.Sub(0) + s.Strike.Grace, Style: timeline.Fault, Label: s.Node}
		item.Text = fmt.Sprintf("fault on %s: %s", s.Node, DescribeStrike(&s.Strike))
		if s.Strike.Kind != workload.StrikeMove { // the partition's lane has the move, if it is the failure's
			item.Role = roleOn(s.Node)
		}
		lane.Add(item)
	}
	for _, hit := range d.result.Aimed {
		lane := d.chart.Lane(timeline.Faults, "aimed "+string(hit.Aim.Fault))
		lane.About = aimMeanings[hit.Aim.Fault]
		lane.IsMinor = true
		lane.Summary = "aimed faults"
		lane.Add(timeline.Item{
			From: hit.At.Sub(0), To: hit.At.Sub(0) + hit.Aim.For, Style: timeline.Fault, Label: hit.Machine,
			Text: fmt.Sprintf("fault on %s: %s", hit.Machine, DescribeAim(hit.Aim)), Role: roleOn(hit.Machine),
		})
	}
}

func (d *drawing) faultLane(kind fault.Kind) *timeline.Lane {
	lane := d.chart.Lane(timeline.Faults, kind.String())
	lane.About = FaultMeaning(kind.String())
	// Thirty lanes of codes would push all else off the screen. Those that are among a failure's steps still show.
	lane.IsMinor = true
	if !slices.Contains(background, kind) {
		lane.Summary = cmp.Or(families[kind.String()[0]], "other faults")
	}
	return lane
}

func faultItem(f recording.Fault, end time.Duration) timeline.Item {
	code := f.Step.Kind.String()
	item := timeline.Item{From: f.At, Style: timeline.Fault, Text: "fault " + code}
	// A volume of a cluster has a long name that says nothing to a reader.
	target, _, _ := strings.Cut(f.Step.Target, ":"+sim.Shared)
	target = strings.Replace(target, ">", " → ", 1)
	if target != "" {
		item.Text += " on " + target
	}
	if f.Step.Kind.Info().On != fault.OnStore {
		item.Label = target
	}
	lasts := f.Step.Lasts()
	if f.Until > 0 {
		lasts = min(lasts, f.Until-f.At)
	}
	switch {
	case lasts == 0 || !f.Step.Kind.Info().Window && !slices.Contains(delays, f.Step.Kind):
	case lasts > forEver:
		item.To = end
		item.Text += " from now on"
	default:
		item.To = min(f.At+lasts, end)
		item.Text += " for " + timeline.Length(lasts)
	}
	item.Text += ": " + FaultMeaning(code)
	return item
}

// machinesOf returns the machines that a fault touches. An outage of the store touches everyone.
func machinesOf(f recording.Fault, everyone []string) []string {
	switch info := f.Step.Kind.Info(); {
	case info.On == fault.OnStore && info.Window:
		return everyone
	case info.On == fault.OnStore, info.On == fault.OnSite:
		return []string{f.Node}
	}
	target, _, _ := strings.Cut(f.Step.Target, ":")
	return strings.Split(target, ">")
}
