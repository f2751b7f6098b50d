package replica

import (
	"cmp"

	"github.com/weirmq/weir/broker/internal/config/policy"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/metadata"
)

// This file applies RabbitMQ's policies to the settings of queues, so that Config has the effective ones.

// Policies returns all policies, without a lock. It is current after AwaitApplied.
func (ts *Topics) Policies() *policy.Table { return ts.policies.Load() }

// Policies returns those that Config reflects.
func (t *Topic) Policies() policy.Selection { return t.config.policies }

// Policies returns those that Config reflects. They change a moment before those of the partition's Topic.
func (p *Partition) Policies() policy.Selection { return p.limits().policies }

// DeclaredQueue returns Config().Queue as it is without policies.
func (t *Topic) DeclaredQueue() *topicconfig.Queue { return t.config.withoutPolicies().Queue }

func (c *topicConfig) withoutPolicies() *topicConfig { return cmp.Or(c.declared, c) }

// seenPolicies is a copy of the stored policies, taken in one read of the metadata.
type seenPolicies struct {
	version uint64
	rows    []policy.Row
}

// seePolicies returns nil unless the policies have changed.
func (ts *Topics) seePolicies(s *metadata.State) *seenPolicies {
	version := s.Entities().VersionOf(policy.EntityKind)
	if version == ts.Policies().Version() {
		return nil
	}
	return &seenPolicies{version, policy.Rows(s.Entities())}
}

// adoptPolicies compiles what seePolicies has returned. The caller must then pass every topic to withPolicies, because
// that builds on each topic's policies under the previous table.
func (ts *Topics) adoptPolicies(seen *seenPolicies) {
	if seen != nil {
		ts.policies.Store(ts.Policies().Next(seen.version, seen.rows))
	}
}

// withPolicies returns the effective settings of a topic. They are the same object as before unless they have changed.
func (ts *Topics) withPolicies(topic string, declared *topicConfig, before *Topic) *topicConfig {
	var previous *policy.Selection
	if before != nil && before.config.withoutPolicies() == declared {
		previous = &before.config.policies
	}
	selected := ts.Policies().ForQueue(topic, declared.Queue, previous)
	switch {
	case selected == policy.Selection{}:
		return declared
	case previous != nil && selected == *previous:
		return before.config
	}
	effective := *declared
	effective.Queue = selected.Apply(declared.Queue)
	effective.policies = selected
	effective.declared = declared
	return &effective
}
