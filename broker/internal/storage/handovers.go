package storage

import (
	"github.com/weirmq/weir/broker/peer"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal/stream"
)

// Handovers keeps the states that previous leaders sent, until their partitions open here.
type Handovers struct {
	h      host.Host
	mu     host.Mutex               // guards the fields below
	states map[stream.ID]*keptState // handed over and not opened yet
	bytes  int                      // of all states
	order  []stream.ID              // of states, oldest first
}

// keptState is the state at the end of a range, for the next one.
type keptState struct {
	peer.HandOver
	since host.Time // when it came
}

// Bounds of what was handed over and is not open yet. What finds no room is asked for later.
const (
	keptStatesMax = 4096
	keptBytesMax  = 64 << 20
)

func newHandovers(h host.Host) *Handovers {
	m := &Handovers{h: h, states: map[stream.ID]*keptState{}}
	m.mu.Init(h)
	return m
}

// Keep keeps what was handed over until its partition opens, or until newer ones take the room. It reports
// whether it did.
func (m *Handovers) Keep(h peer.HandOver) bool {
	id := stream.ID(h.Stream)
	m.mu.Lock()
	defer m.mu.Unlock()
	if old := m.states[id]; old != nil {
		//guard:refuse LeaderEpoch
		if old.LeaderEpoch > h.LeaderEpoch {
			return true // of a range that has ended since
		}
		m.dropState(id)
	}
	for len(m.order) > 0 && (len(m.order) >= keptStatesMax || m.bytes+len(h.State) > keptBytesMax) {
		probe.Hit(probe.BrokerStateDropped)
		m.dropState(m.order[0])
	}
	m.states[id] = &keptState{HandOver: h, since: m.h.Now()}
	m.order = append(m.order, id)
	m.bytes += len(h.State)
	bounded := m.bytes <= keptBytesMax || len(m.order) == 1
	if !invariant.Holds(bounded && len(m.order) == len(m.states), invariant.MemoryBound) {
		invariant.Fail(invariant.MemoryBound, "%d handed-over states of %d bytes are kept, and %d can be evicted",
			len(m.states), m.bytes, len(m.order))
	}
	return true
}

// dropState forgets what was handed over of a stream; m.mu is held.
func (m *Handovers) dropState(id stream.ID) {
	h := m.states[id]
	if h == nil {
		return
	}
	delete(m.states, id)
	m.bytes -= len(h.State)
	for i, x := range m.order {
		if x == id {
			m.order = append(m.order[:i], m.order[i+1:]...)
			return
		}
	}
}

// takeState returns the state at the end of a range if it was handed over, and forgets it. One of another range or end
// is not of use (rule 26).
func (m *Handovers) takeState(id stream.ID, epoch int32, end int64) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	h := m.states[id]
	//guard:refuse LeaderEpoch
	if h == nil || h.LeaderEpoch > epoch {
		return nil
	}
	m.dropState(id)
	//guard:refuse LeaderEpoch End
	if h.LeaderEpoch != epoch || h.End != end {
		return nil
	}
	return h.State
}

// Received returns when a broker other than self sent a stream's state of that epoch or a later one; 0 if none did.
func (m *Handovers) Received(id stream.ID, epoch, self int32) host.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	if h := m.states[id]; h != nil && h.LeaderEpoch >= epoch && h.From != self {
		return h.since
	}
	return 0
}
