package cluster

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/controller"
	"github.com/weirmq/weir/sim/workload"
)

const (
	oraclePromise = "online:RaftPromise"
	// ackSample is how many of a member's acknowledgements share one read of its disk, which scans the whole log.
	ackSample = 16
)

// promises records what controllers have told each other in Raft messages. A crash must not undo any of it.
type promises struct {
	members    map[uint64]*promised
	entryTerms map[leaderIndex]uint64
}

// leaderIndex is an index in the log of a term's leader.
type leaderIndex struct{ term, index uint64 }

// promised is one member's part. The maps are keyed by term.
type promised struct {
	term, vote  uint64
	acked       map[uint64]uint64 // the highest index acknowledged
	replaceable map[uint64]uint64 // the lowest index after which the term's leader has sent it entries
	acks        int
}

func newPromises() *promises {
	return &promises{members: map[uint64]*promised{}, entryTerms: map[leaderIndex]uint64{}}
}

func (p *promises) of(member uint64) *promised {
	if p.members[member] == nil {
		p.members[member] = &promised{acked: map[uint64]uint64{}, replaceable: map[uint64]uint64{}}
	}
	return p.members[member]
}

// record notes a message and reports whether its sender's disk is due for a check: at each new term or vote, at the
// first acknowledgement of a term, and at a sample of the others.
func (p *promises) record(m controller.RaftMessage) (due bool) {
	if m.Replicates {
		p.entryTerms[leaderIndex{m.Term, m.Last}] = m.LastTerm
		to := p.of(m.To)
		if prev, ok := to.replaceable[m.Term]; !ok || m.Prev < prev {
			to.replaceable[m.Term] = m.Prev
		}
	}
	from := p.of(m.From)
	if m.Term > from.term || m.Term == from.term && from.vote == 0 && m.Vote != 0 {
		from.term, from.vote, due = m.Term, m.Vote, true
	}
	if before := from.acked[m.Term]; m.Acked > before {
		from.acked[m.Term] = m.Acked
		from.acks++
		due = due || before == 0 || from.acks%ackSample == 0
	}
	return due
}

// check returns the first promise of a member that s does not keep.
func (p *promises) check(member uint64, s controller.RaftState) error {
	m := p.of(member)
	if s.Term < m.term {
		return fmt.Errorf("it announced term %d, but has term %d", m.term, s.Term)
	}
	if s.Term == m.term && m.vote != 0 && s.Vote != m.vote {
		return fmt.Errorf("it voted for %x in term %d, but has vote %x", m.vote, m.term, s.Vote)
	}
	for _, term := range slices.Sorted(maps.Keys(m.acked)) {
		index := m.acked[term]
		for _, later := range slices.Sorted(maps.Keys(m.replaceable)) {
			if term < later && later <= s.Term {
				index = min(index, m.replaceable[later])
			}
		}
		if last := s.Base + uint64(len(s.Terms)); last < index {
			return fmt.Errorf("it acknowledged entry %d in term %d, but its log ends at %d", index, term, last)
		}
		want, known := p.entryTerms[leaderIndex{term, index}]
		if known && index > s.Base && s.Terms[index-s.Base-1] != want {
			return fmt.Errorf("it acknowledged entry %d of term %d, but has one of term %d", index, want,
				s.Terms[index-s.Base-1])
		}
	}
	return nil
}

// promiseObserver checks a node's promises against what it recovers and, as it sends them, against what a power loss
// would leave. It stops with the run, before nodes are started from stale copies on purpose.
type promiseObserver struct{ n *node }

// Recovered implements controller.Observer.
func (o promiseObserver) Recovered(member uint64, s controller.RaftState) {
	if r := o.n.r; !r.closing {
		if err := r.promises.check(member, s); err != nil {
			r.crowd.Fail(oraclePromise, "%s broke a promise by restarting: %w", o.n.Name, err)
		}
	}
}

// Sending implements controller.Observer.
func (o promiseObserver) Sending(m controller.RaftMessage) {
	r := o.n.r
	if r.closing || !r.promises.record(m) {
		return
	}
	r.counts.RaftPromises++
	s, err := fsck.ReadRaftState(workload.DurableImage(o.n.m.Volume("meta")))
	if err == nil {
		err = r.promises.check(m.From, controller.RaftState(s))
	}
	if err != nil {
		r.crowd.Fail(oraclePromise, "%s sent a promise that is not durable: %w", o.n.Name, err)
	}
}
