package workload

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// settle has one member of each group accept what is left. Abandoned records come back when their locks expire or,
// if the locks are long, because their holders disconnect.
func (r *shareRun) settle() error {
	r.limitLocks()
	if err := r.c.w.Do(r.c.w.Machine(coreClients), func(host.Host, *host.Scope) error {
		for _, m := range r.consumers {
			if m.group.lock == shareLongLock {
				m.disconnect()
			}
		}
		return nil
	}); err != nil {
		return err
	}
	if err := r.c.eventually("create the partitions of "+JobsTopic, func(a *actor, sc *host.Scope) error {
		if !r.ready && !r.setUp(a, sc) || r.count < r.requested && !r.grow(a, sc, r.requested) {
			return errors.New("a request failed")
		}
		return nil
	}); err != nil {
		return err
	}
	for _, g := range r.groups {
		if g.retired {
			continue
		}
		drain := func(a *actor, sc *host.Scope) error { return r.drain(a, sc, g) }
		if err := r.c.eventually("drain share group "+g.id, drain); err != nil {
			return err
		}
		r.history.Groups[g.index].Drained = true
	}
	return nil
}

// limitLocks tells the checker how long a lock lasts on the slowest clock of the run.
func (r *shareRun) limitLocks() {
	slowdown := int64(1)
	switch {
	case r.c.fired(fault.ClockFreeze) > 0:
		return
	case r.c.fired(fault.ClockDrift) > 0:
		slowdown = 2 // see sim.MaxDrift
	}
	for _, g := range r.groups {
		r.history.Groups[g.index].LockMax = slowdown * int64(g.lock)
	}
}

// drain takes the place of a group's first member. The others leave if the locks are long, and otherwise their
// sessions time out while their locks do.
func (r *shareRun) drain(a *actor, sc *host.Scope, g *shareGroup) error {
	var m *shareConsumer
	for _, former := range r.consumers {
		if former.group != g {
			continue
		}
		if m == nil {
			m = &shareConsumer{shareRun: r, a: a, client: former.client, group: g, mayLeave: former.mayLeave}
		} else if former.epoch > 0 && g.lock == shareLongLock {
			former.a = a
			former.leave(sc)
		}
	}
	defer m.disconnect()
	var reads []check.ShareOffsetRead
	for until := r.c.w.Now().Add(10 * time.Second); r.c.w.Now() < until; {
		m.heartbeat(sc)
		for _, index := range m.assigned {
			m.sessionFor(sc, index).acceptAll(sc, index)
		}
		var ok bool
		reads, ok = r.readOffsets(a, sc, g, false)
		if ok && !slices.ContainsFunc(reads, func(read check.ShareOffsetRead) bool { return read.Lag != 0 }) &&
			m.hasEveryPartition(sc) {
			return nil
		}
		if err := a.h.Sleep(sc, 200*time.Millisecond); err != nil {
			return err
		}
	}
	return fmt.Errorf("the member has partitions %v, and the offsets are %+v", m.assigned, reads)
}

// acceptAll fetches and accepts records until a fetch returns none.
func (s *shareSession) acceptAll(sc *host.Scope, index int32) {
	for {
		req := shareRequest{piggyback: true, add: []int32{index}, maxRecords: 500, maxBytes: 1 << 20,
			wait: 20 * time.Millisecond}
		for _, l := range s.locks {
			req.acks = append(req.acks, s.ackOf(l.delivery, check.ShareAccept))
		}
		if !s.send(sc, &req) || len(s.locks) == 0 {
			return
		}
	}
}

// hasEveryPartition reports whether the member is alone in its group, as it and ShareGroupDescribe see it.
func (m *shareConsumer) hasEveryPartition(sc *host.Scope) bool {
	req := &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{m.group.id}}
	code := func(resp *kmsg.ShareGroupDescribeResponse) int16 { return resp.Groups[0].ErrorCode }
	resp, x := callAt(m.a, sc, destination{group: m.group.id}, req, code, 0)
	if x.code != 0 || len(resp.Groups[0].Members) != 1 || len(m.assigned) != int(m.count) {
		return false
	}
	member := resp.Groups[0].Members[0]
	topics := member.Assignment.TopicPartitions
	return member.MemberID == m.memberID() && len(topics) == 1 && slices.Equal(topics[0].Partitions, m.assigned)
}

func (r *shareRun) readBack() error {
	for _, g := range r.groups {
		if !r.ready || g.retired {
			continue
		}
		if err := r.c.eventually("read the offsets of share group "+g.id, func(a *actor, sc *host.Scope) error {
			if _, ok := r.readOffsets(a, sc, g, true); !ok {
				return errors.New("the request failed")
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}
