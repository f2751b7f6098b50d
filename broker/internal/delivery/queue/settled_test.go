package queue

import (
	"cmp"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// settledModel is a queue of RabbitMQ with one consumer, as plain lists, beside a Dispatcher.
type settledModel struct {
	policy   Policy
	prefetch int
	log      []Record
	returns  []int32 // of each record
	waiting  []int64 // in the order of delivery
	returned int     // how many of the first that wait have returned to a quorum queue
	held     []int64
	dead     []int64

	d       *Dispatcher
	holder  *Holding
	moved   []int64
	counts  map[int64]int32
	gotten  []int64
	wantGot []int64
}

func (m *settledModel) enqueue(offset int64) {
	m.waiting = append(m.waiting, offset)
	slices.SortFunc(m.waiting[m.returned:], func(a, b int64) int {
		return cmp.Or(cmp.Compare(m.log[b].Priority, m.log[a].Priority), cmp.Compare(a, b))
	})
}

func (m *settledModel) pop() int64 {
	head := m.waiting[0]
	m.waiting = m.waiting[1:]
	m.returned = max(m.returned-1, 0)
	return head
}

func (m *settledModel) deliver() {
	for len(m.waiting) > 0 && len(m.held) < m.prefetch {
		head := m.pop()
		m.held = append(m.held, head)
		m.wantGot = append(m.wantGot, head)
	}
}

func (m *settledModel) shed() {
	for m.policy.Length != nil && int64(len(m.waiting)) > m.policy.Length.Records {
		m.dead = append(m.dead, m.pop())
	}
}

func (m *settledModel) scan(s *Scan) []Entry {
	s.Policy = m.policy
	s.End = int64(len(m.log))
	s.MaxBytes = math.MaxInt
	found, moves := scanAll(m.d, s, func(n int64) Record { return m.log[n] }, testNow)
	for _, move := range moves {
		m.moved = append(m.moved, move.Offset)
		m.d.Moved(move.Offset, true, testNow)
	}
	return found
}

func (m *settledModel) apply(settlements []Settlement, room int) {
	m.d.Holds.Apply(m.holder.Holder, &Sync{Sequence: m.holder.Sequence + 1, Settlements: settlements}, true)
	m.holder.Ask(CreditRequest{Credit: room}, testNow)
}

// serve lets the Dispatcher do what the lists have done, and compares them. The consumer had room for so many records.
func (m *settledModel) serve(t *rapid.T, room int) {
	if rapid.Bool().Draw(t, "tidies first") {
		m.scan(&Scan{Mode: Tidy})
	}
	if room > 0 && rapid.Bool().Draw(t, "misses the response") {
		var missed []Settlement
		for _, e := range m.scan(&Scan{Mode: Hold, Holder: m.holder, Max: room}) {
			missed = append(missed, Settlement{e.Range, e.Count, Return})
		}
		m.apply(missed, room)
	}
	if room > 0 {
		found := m.scan(&Scan{Mode: Hold, Holder: m.holder, Max: room})
		m.holder.Collected(len(found), testNow)
		for _, e := range found {
			m.gotten = append(m.gotten, e.Start)
			m.counts[e.Start] = e.Count
		}
	}
	m.scan(&Scan{Mode: Tidy})
	require.Equal(t, m.wantGot, m.gotten, "deliveries")
	require.Equal(t, m.dead, m.moved, "dead letters")
}

func (m *settledModel) publish(t *rapid.T) {
	var r Record
	if m.policy.Prioritized {
		r.Priority = rapid.Int16Range(0, 1).Draw(t, "priority")
	}
	m.log = append(m.log, r)
	m.returns = append(m.returns, 0)
	room := m.prefetch - len(m.held)
	m.enqueue(int64(len(m.log) - 1))
	m.deliver()
	m.shed()
	m.serve(t, room)
}

// settle ends some of the deliveries, in any order, and may change the prefetch count with that.
func (m *settledModel) settle(t *rapid.T) {
	outcome := rapid.SampledFrom([]Outcome{Accept, Reject, Release, Release}).Draw(t, "outcome")
	m.held = rapid.Permutation(m.held).Draw(t, "order")
	n := rapid.IntRange(0, len(m.held)).Draw(t, "count")
	var settlements []Settlement
	for _, offset := range m.held[:n] {
		settlements = append(settlements, Settlement{one(offset), m.counts[offset], outcome})
		m.returns[offset]++
		switch {
		case outcome == Accept:
		case outcome == Reject || m.returns[offset] >= m.policy.MaxCount:
			m.dead = append(m.dead, offset)
		case m.policy.ReturnsFirst:
			m.waiting = slices.Insert(m.waiting, m.returned, offset)
			m.returned++
		default:
			m.enqueue(offset)
		}
	}
	m.held = m.held[n:]
	m.prefetch = rapid.IntRange(0, 4).Draw(t, "prefetch")
	room := max(m.prefetch-len(m.held), 0)
	if !m.policy.ReturnsFirst {
		m.shed()
	}
	m.deliver()
	m.shed()
	m.apply(settlements, room)
	m.serve(t, room)
}

func TestRequeuedMessagesAndDeadLettersHaveRabbitMQsOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &settledModel{d: NewDispatcher(Ledger{}), prefetch: 3, counts: map[int64]int32{}, policy: Policy{
			MaxCount: Rejected, MoveExpired: true,
			ReturnsFirst: rapid.Bool().Draw(t, "quorum"), Prioritized: rapid.Bool().Draw(t, "priorities"),
		}}
		if m.policy.ReturnsFirst {
			m.policy.MaxCount = rapid.Int32Range(1, 4).Draw(t, "deliveries")
		}
		if rapid.Bool().Draw(t, "limited") {
			m.policy.Length = &Length{rapid.Int64Range(0, 4).Draw(t, "records"), -1}
			m.policy.DropHead = true
		}
		m.holder = requesting(m.d, CreditRequest{Credit: m.prefetch})
		t.Repeat(map[string]func(*rapid.T){"publish": m.publish, "publish too": m.publish, "settle": m.settle})
	})
}

func TestRejectionsKeepTheirOrderWhileMovesAreScarce(t *testing.T) {
	for name, policy := range map[string]Policy{
		"in order": {MaxCount: Rejected}, "listed": {MaxCount: Rejected, Prioritized: true},
	} {
		m := &settledModel{d: NewDispatcher(Ledger{}), policy: policy, log: slices.Repeat([]Record{{Size: 1 << 20}}, 4)}
		m.holder = requesting(m.d, CreditRequest{Credit: 4})
		require.Len(t, m.scan(&Scan{Mode: Hold, Holder: m.holder, Max: 4}), 4, name)
		order := []int64{2, 0, 3, 1}
		for _, offset := range order {
			m.apply([]Settlement{{one(offset), 1, Reject}}, 0)
		}
		for i := range order {
			m.scan(&Scan{Mode: Tidy})
			require.Equal(t, order[:i+1], m.moved, name)
		}
	}
}

func TestARequeueLoopTakesNoMoreMemory(t *testing.T) {
	m := &settledModel{d: NewDispatcher(Ledger{}), policy: Policy{ReturnsFirst: true}, log: make([]Record, 2)}
	m.holder = requesting(m.d, CreditRequest{Credit: 1})
	for range 100 * lineSlack {
		found := m.scan(&Scan{Mode: Hold, Holder: m.holder, Max: 1})
		require.Equal(t, []int64{0}, offsetsOf(found))
		m.apply([]Settlement{{one(0), found[0].Count, Release}}, 1)
		require.LessOrEqual(t, len(m.d.settled.returned.offsets), 2*lineSlack)
	}
}
