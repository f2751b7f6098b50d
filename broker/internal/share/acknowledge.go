package share

import (
	"slices"

	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/host"
)

var errNotDurable = replica.Explain(replica.ErrTimeout,
	"the share group's state is unavailable; the acknowledgement may still take effect")

// Acknowledgement is what a member says about its records of one partition. It applies as a whole or not at all.
type Acknowledgement struct {
	delivery.Key
	Acks []queue.Ack
	Err  error // the outcome; one that already has an error is skipped

	leaderEpoch int32
	partition   *sharePartition
	sequence    uint64 // the write of partition that must be durable before the outcome is
}

// leaderEpoch returns the epoch in which this broker leads a partition.
func (s *Service) leaderEpoch(key delivery.Key) (int32, error) {
	t, err := s.topic(key.Topic)
	if err != nil {
		return 0, err
	}
	p, _, err := s.Topics.Lookup(t, key.Partition)
	if err != nil {
		return 0, err
	}
	return p.Epoch, nil
}

// Acknowledge applies the acknowledgements, waits for their writes, and sets the Err of each. Err is nil only if the
// outcome is durable.
//
// A broker without a lease redirects the member at once, but still applies what it says. The member takes its locks for
// lost, so if the lease returns, as after a long election, its records would otherwise wait for the locks to expire. If
// another leader has loaded the state meanwhile, the write is fenced.
func (m *Session) Acknowledge(sc *host.Scope, list []Acknowledgement) {
	s := m.g.s
	for i := range list {
		if a := &list[i]; a.Err == nil {
			a.leaderEpoch, a.Err = s.leaderEpoch(a.Key)
		}
	}
	serving := len(list) == 0 || s.Storage.CanServeReads()
	until := s.h.Now().Add(delivery.StateTimeout)
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range list {
		if a := &list[i]; a.Err == nil {
			a.Err = m.apply(a)
			if !serving {
				a.Err = replica.ErrNotLeader
			}
		}
	}
	for i := range list {
		for a := &list[i]; a.Err == nil && a.partition.durable < a.sequence; {
			if a.Err = a.partition.err; a.Err == nil && m.g.stored.Wait(sc, until) != nil {
				a.Err = errNotDurable
			}
		}
	}
}

// apply changes the share-partition in memory, and notes in a which write will store the change. s.mu is held.
func (m *Session) apply(a *Acknowledgement) (err error) {
	g := m.g
	p := g.partitions[a.Key]
	switch {
	case !p.isOpen() || p.leaderEpoch != a.leaderEpoch:
		return queue.ErrNotHeld
	case m.settings.RenewDisabled && slices.ContainsFunc(a.Acks, isRenewal):
		return ErrRenewDisabled
	}
	p.usedAt = g.s.h.Now()
	g.modify(p, func(q *queue.Queue) { err = q.Acknowledge(m.member, a.Acks, p.usedAt.Add(m.lockDuration())) })
	a.partition, a.sequence = p, p.sequence
	return err
}

func isRenewal(a queue.Ack) bool { return a.Outcome == queue.Renew }
