package workload

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirmq/weir/wal"
)

// removedRoles are the roles that only the plans of earlier versions have.
var removedRoles = []Role{
	"configurator", "greedy", "lag-monitor", "metered", "mqtt-guarded", "offset-changer", "payer", "renewer", "repeater",
	"restricted", "security-admin", "session-reader", "stream-thread",
}

// validate says what of a plan no world can carry out. People edit plans, and a slip of theirs must neither look like a
// failure of weir nor pass for a run that was made.
func (p *Plan) validate() error {
	if err := p.Settings.validate(); err != nil {
		return fmt.Errorf("settings: %w", err)
	}
	for i := range p.Ops {
		if err := p.Ops[i].validate(&p.Settings); err != nil {
			return fmt.Errorf("operation %d (%s): %w", i+1, p.Ops[i].Kind, err)
		}
	}
	return nil
}

func (s *Settings) validate() error {
	switch n := &s.Node; {
	case s.Duration <= 0 || s.Partitions <= 0:
		return errors.New("duration_ns and partitions must be positive")
	case s.IdlePartitions < 0 || s.IdlePartitions >= s.Partitions:
		return errors.New("idle_partitions must not be negative, and must be below partitions")
	case s.HeldPercent < 0 || s.HeldPercent > 100:
		return errors.New("held_percent must be between 0 and 100")
	case s.Overtime < 0:
		return errors.New("overtime_ns must not be negative")
	case min(n.Memory, int64(n.SlabBytes), n.WALCapacity, n.MetaBytes) <= 0:
		return errors.New("node: memory, slab_bytes, wal_capacity and meta_bytes must be positive")
	case n.MetaGrowth < 0 || n.MetaGrowth%wal.BlockSize != 0:
		return fmt.Errorf("node: meta_growth must be 0 or a positive multiple of %d", wal.BlockSize)
	case s.Cluster != nil && !slices.ContainsFunc(s.Cluster.Nodes, func(n ClusterNode) bool { return n.Broker }):
		return errors.New("cluster: at least one node must be a broker")
	case n.FileStore && (s.Cluster != nil || s.Beyond != nil || len(s.Ring) > 0 || s.Mistakes != MistakeSettings{}):
		return errors.New("node: file_store cannot be combined with cluster, beyond, ring or mistakes")
	case s.Zonal.Stores > 0 && !s.hasObjectWAL():
		return errors.New("zonal: stores need an object WAL")
	}
	for i, c := range s.Clients {
		if slices.ContainsFunc(s.Clients[:i], func(other Client) bool { return other.ID == c.ID }) {
			return fmt.Errorf("two clients have the id %d", c.ID)
		}
		if slices.Contains(removedRoles, c.Role) {
			return fmt.Errorf("client %d has the role %s, which this version cannot run; remove the client and its "+
				"operations, or replay the plan with the version that saved it", c.ID, c.Role)
		}
		if c.Machine != coreClients && c.Machine != farClients {
			return fmt.Errorf("client %d is on machine %q: must be %s or %s", c.ID, c.Machine, coreClients, farClients)
		}
	}
	_, budgetErr := s.Node.walBudget()
	if err := errors.Join(s.Outage.validate(s), s.Node.WALStore.validate(), s.Zonal.Validate(), budgetErr); err != nil {
		return err
	}
	if err := errors.Join(s.CallFaults.validate(), validateShortTimers(s.ShortTimers), s.validateCalms()); err != nil {
		return err
	}
	for _, aim := range s.Aims {
		if err := aim.validate(); err != nil {
			return err
		}
	}
	if s.Cluster != nil {
		return errors.Join(s.Cluster.validateElastic(), s.Cluster.validateZones())
	}
	return nil
}

func (o *Op) validate(s *Settings) error {
	if !slices.ContainsFunc(s.Clients, func(c Client) bool { return c.ID == o.Client }) {
		return fmt.Errorf("the settings have no client %d", o.Client)
	}
	if err := o.validateTxn(s); err != nil {
		return err
	}
	if err := o.validateFeature(s); err != nil {
		return err
	}
	trims := o.Kind == OpDeleteRecords || o.Kind == OpSetRetention
	if trims && (o.Keep < 0 || o.RetentionMs < -1 ||
		!slices.ContainsFunc(s.Clients, func(c Client) bool { return c.ID == o.Client && c.Role == RoleTrimmer })) {
		return errors.New("expected a client with the role trimmer, keep of at least 0 and retention_ms of at least -1")
	}
	if (o.Kind == OpFetch || o.Kind == OpListEnd || trims) && (o.Partition < 0 || o.Partition >= s.Partitions) {
		return fmt.Errorf("the topic has no partition %d", o.Partition)
	}
	if (o.Kind == OpProduce || o.Kind == OpFillTopic) && len(o.Batches) == 0 {
		return errors.New("a batch is required")
	}
	for _, b := range o.Batches {
		if o.Kind == OpProduce && b.Partition != absentPartition && (b.Partition < 0 || b.Partition >= s.Partitions) {
			return fmt.Errorf("the topic has no partition %d", b.Partition)
		}
		if len(b.Records) == 0 || slices.Min(b.Records) < 0 || slices.Max(b.Records) > wal.MaxFrame {
			return fmt.Errorf("each batch needs records of 0 to %d bytes", wal.MaxFrame)
		}
	}
	return nil
}
