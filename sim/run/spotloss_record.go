package run

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/cluster"
	"github.com/weirmq/weir/sim/workload"
)

// clusterView is what the metadata says, at one time, about the partitions and about the broker that will be lost.
type clusterView struct {
	at       host.Time
	leaders  []string         // by partition; "" = none
	epochs   map[string]int64 // by broker
	broker   metadata.Broker
	wals     int    // the broker's WALs that are not released
	takeover string // the other broker that holds one of them
}

func viewOf(at host.Time, s *metadata.State, node string) clusterView {
	v := clusterView{at: at, epochs: map[string]int64{}}
	names := map[int32]string{}
	for _, b := range s.Brokers() {
		name, _, _ := strings.Cut(b.Address, ":")
		names[b.ID] = name
		v.epochs[name] = b.Epoch
		if name == node {
			v.broker = b
		}
	}
	topic, _ := s.TopicByName(workload.Topic)
	v.leaders = make([]string, len(topic.Streams))
	for i, stream := range topic.Streams {
		if p, ok := s.PartitionOf(stream); ok && p.Owned {
			v.leaders[i] = names[p.Owner]
		}
	}
	for _, w := range s.WALs() {
		if w.Broker != v.broker.ID || w.State == metadatapb.WalState_WAL_STATE_RELEASED {
			continue
		}
		v.wals++
		if w.Held && w.Holder != w.Broker {
			v.takeover = names[w.Holder]
		}
	}
	return v
}

// recordSpotLoss runs a plan. The result has no events unless a running broker was lost for good.
func recordSpotLoss(plan workload.Plan) *SpotLoss {
	loss := &SpotLoss{Build: ThisBuild(), Seed: plan.Seed, Node: spotNode, Replay: "weir sim report spot-loss"}
	var views []clusterView
	observed := func(o workload.Options) *workload.Result {
		return cluster.ReplayObserved(plan, o, func(at host.Time, s *metadata.State) {
			views = append(views, viewOf(at, s, loss.Node))
		})
	}
	r := Seed(observed, SeedOptions{Seed: plan.Seed, Keep: func(r *workload.Result, lives []Life) {
		i := slices.IndexFunc(r.Strikes, func(s workload.Struck) bool {
			return s.Node == loss.Node && s.Strike.Kind == workload.StrikeNotice && s.Strike.ForEver()
		})
		if i >= 0 && r.History != nil {
			loss.Brokers, loss.Grace = brokers(&r.Settings), r.Strikes[i].Strike.Grace.Seconds()
			loss.describe(r.Strikes[i].At, views, lives, r.History.Ops)
		}
	}})
	loss.Hash = r.Hash
	loss.Records = r.Counts.AckedRecords
	if !r.OK() {
		loss.Failed = &Brief{r.Seed, r.Oracle, r.Cause(), loss.Replay}
	}
	return loss
}

// describe fills in the events and partitions from the metadata, the machines' lives and the client history.
func (l *SpotLoss) describe(notice host.Time, views []clusterView, lives []Life, ops []check.Op) {
	since := func(t host.Time) float64 { return t.Sub(notice).Seconds() }
	after := slices.IndexFunc(views, func(v clusterView) bool { return v.at >= notice })
	death := slices.IndexFunc(lives, func(x Life) bool { return x.Machine == l.Node && !x.Up && x.At >= notice })
	if after < 1 || death < 0 || !views[after-1].broker.Live ||
		slices.ContainsFunc(lives[death:], func(x Life) bool { return x.Machine == l.Node && x.Up }) {
		return
	}
	l.Notice = seconds(notice)
	l.event(0, spotNotice, "%s receives a termination notice", l.Node)
	l.event(since(lives[death].At), spotDown, "%s terminates", l.Node)
	for i := after; i < len(views); i++ {
		l.brokerEvents(since(views[i].at), &views[i-1], &views[i])
	}
	var resumed []float64 // by affected partition
	for i, leader := range views[after-1].leaders {
		id := check.Partition{Topic: workload.Topic, Index: int32(i)}
		p := SpotPartition{Name: id.String(), Affected: leader == l.Node, Leaders: leaderSpans(i, views, lives, since)}
		for j := range ops {
			if op := &ops[j]; op.Kind == check.Produce && op.Outcome == check.OK && op.Partition == id {
				p.Acks = append(p.Acks, since(host.Time(op.Return)))
			}
		}
		slices.Sort(p.Acks)
		if p.Affected {
			resumed = append(resumed, l.handOver(&p))
		}
		l.Partitions = append(l.Partitions, p)
	}
	if len(resumed) > 0 && !slices.Contains(resumed, 0) {
		l.event(slices.Max(resumed), spotResumed, "every partition of %s has acknowledged a write again", l.Node)
	}
	l.sortEvents()
	l.crop()
}

func (l *SpotLoss) sortEvents() {
	slices.SortStableFunc(l.Events, func(a, b Mark) int { return cmp.Compare(a.At, b.At) })
}

func (l *SpotLoss) event(at float64, kind, format string, args ...any) {
	l.Events = append(l.Events, Mark{At: at, Kind: kind, Text: fmt.Sprintf(format, args...)})
}

// brokerEvents records what changed for the lost broker between two views.
func (l *SpotLoss) brokerEvents(at float64, old, v *clusterView) {
	if v.broker.Live && v.broker.Draining && !old.broker.Draining {
		l.event(at, spotDrain, "%s starts to drain", l.Node)
	}
	switch {
	case v.broker.Live || !old.broker.Live:
	case v.broker.Deregistered:
		l.event(at, spotFenced, "%s deregisters", l.Node)
	default:
		l.event(at, spotFenced, "the controller fences %s", l.Node)
	}
	if v.takeover != "" && v.takeover != old.takeover {
		l.event(at, spotTakeover, "%s takes over the WAL of %s", v.takeover, l.Node)
	}
	if v.wals == 0 && old.wals > 0 {
		l.event(at, spotWALReleased, "the WAL of %s is fully uploaded and released", l.Node)
	}
}

// handOver records an affected partition's next leader and sets its Gap. It returns the time of the first
// acknowledgement under that leader, 0 if there is none.
func (l *SpotLoss) handOver(p *SpotPartition) float64 {
	i := slices.IndexFunc(p.Leaders, func(s LeaderSpan) bool { return s.From >= 0 && s.Node != l.Node })
	if i < 0 {
		return 0
	}
	next := p.Leaders[i]
	l.event(next.From, spotLeader, "%s leads %s", next.Node, p.Name)
	first, _ := slices.BinarySearch(p.Acks, next.From)
	if first == 0 || first == len(p.Acks) {
		return 0
	}
	p.Gap = p.Acks[first] - p.Acks[first-1]
	return p.Acks[first]
}

// leaderSpans returns who led a partition. A span ends when its machine dies, although the metadata learns that later.
// A broker that keeps the partition through a restart begins a new span with its new epoch.
func leaderSpans(partition int, views []clusterView, lives []Life, since func(host.Time) float64) []LeaderSpan {
	leader := func(v clusterView) string {
		if partition >= len(v.leaders) { // the topic does not exist yet
			return ""
		}
		return v.leaders[partition]
	}
	changes := slices.CompactFunc(slices.Clone(views), func(a, b clusterView) bool {
		return leader(a) == leader(b) && a.epochs[leader(a)] == b.epochs[leader(b)]
	})
	var spans []LeaderSpan
	for i, v := range changes {
		end := views[len(views)-1].at
		if i+1 < len(changes) {
			end = changes[i+1].at
		}
		for _, x := range lives {
			if x.Machine == leader(v) && !x.Up && x.At >= v.at {
				end = min(end, x.At)
			}
		}
		if leader(v) != "" {
			spans = append(spans, LeaderSpan{leader(v), since(v.at), since(end)})
		}
	}
	return spans
}

// crop limits the partitions to the events, with a margin on both sides.
func (l *SpotLoss) crop() {
	last := l.Events[len(l.Events)-1].At
	margin := max(0.5, last/5)
	l.From, l.To = -margin, last+margin
	for i := range l.Partitions {
		p := &l.Partitions[i]
		p.Acks = slices.DeleteFunc(p.Acks, func(at float64) bool { return at < l.From || at > l.To })
		p.Leaders = slices.DeleteFunc(p.Leaders, func(s LeaderSpan) bool { return s.To < l.From || s.From > l.To })
		for j := range p.Leaders {
			s := &p.Leaders[j]
			s.From, s.To = max(s.From, l.From), min(s.To, l.To)
		}
	}
}
