package cluster

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/workload"
)

const (
	// strayRetention must never take effect. No oracle is told of it, so each of them reports what it deletes.
	strayRetention = time.Millisecond
	// rolledRetention deletes nothing, because a default applies to the topics of every feature.
	rolledRetention = 100 * 365 * 24 * time.Hour
)

// drawRetentionFlags restarts one broker with a short --retention in some runs. Where all brokers stay, it
// always does, and an operator later gives each of them another value.
func drawRetentionFlags(rng *rand.Rand, s *workload.Settings) {
	c := s.Cluster
	brokers := names(c, func(n *workload.ClusterNode) bool { return n.Broker })
	staying := names(c, func(n *workload.ClusterNode) bool {
		return n.Broker && n.Late == 0 &&
			!slices.ContainsFunc(c.Frozen, func(f workload.Frozen) bool { return f.Node == n.Name }) &&
			!slices.ContainsFunc(c.Strikes, func(x workload.Strike) bool {
				return x.ForEver() && slices.Contains(x.Nodes, n.Name)
			})
	})
	rolls := len(staying) == len(brokers) && c.Fleet == nil
	if rng.IntN(4) > 0 && !rolls || len(brokers) < 2 || len(staying) == 0 {
		return
	}
	f := &workload.RetentionFlags{Dissenter: pick(rng, staying...)}
	f.Stray = pick(rng, slices.DeleteFunc(slices.Clone(brokers), func(name string) bool { return name == f.Dissenter })...)
	c.Retention = f
	restart := func(name string, at time.Duration) {
		c.Strikes = append(c.Strikes, workload.Strike{At: at, Kind: workload.StrikeStop, Nodes: []string{name},
			Back: 1 + workload.Between(rng, 10*time.Millisecond, time.Second)})
	}
	restart(f.Stray, time.Duration(rng.Int64N(int64(s.Duration)/4)))
	if !rolls {
		return
	}
	f.RollAt = s.Duration / 2
	for i, name := range brokers {
		restart(name, f.RollAt+time.Duration(i+1)*s.Duration/time.Duration(3*len(brokers)))
	}
}

// retentionFlag returns the --retention of a start of the node; 0 omits it.
func (n *node) retentionFlag() (age time.Duration) {
	r, f := n.r, n.r.set.Cluster.Retention
	if f == nil {
		return 0
	}
	switch dissenter := r.named(f.Dissenter); {
	case r.rolling:
		age = rolledRetention
	case n.Name == f.Stray && dissenter != nil && dissenter.served: // or this one would be the whole cluster
		age = strayRetention
	}
	n.retention = age
	return age
}

func (r *run) planRetentionRoll() {
	if f := r.set.Cluster.Retention; f != nil && f.RollAt > 0 {
		r.w.After(host.Time(f.RollAt), func() { r.rolling = true })
	}
}

// settingsLeft requires a flag that every broker has been restarted with to take effect. It leaves out the runs that
// lose a broker, whose old flags count for longer than a run lasts.
func (r *run) settingsLeft() (list []string) {
	if slices.ContainsFunc(r.nodes, func(n *node) bool { return n.Broker && (n.gone || n.retention != rolledRetention) }) {
		return nil
	}
	r.newest(func(s *metadata.State) {
		want := metadata.Config{Key: "retention", Value: strconv.FormatInt(rolledRetention.Milliseconds(), 10)}
		stored := s.Entities().Get(metadatapb.EntityKind_ENTITY_KIND_CLUSTER, metadata.ClusterSettings)
		if !slices.Contains(stored, want) {
			list = append(list, "the metadata lacks the --retention of every broker")
		}
	})
	for _, n := range r.nodes {
		if n.Broker && n.up != nil && n.up.Health().Has(health.SettingsDiffer) {
			list = append(list, n.Name+" does not apply the --retention of every broker")
		}
	}
	return list
}
