package txnrestore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/broker/partition"
)

const modelPartitions = 3 // the last is a partition of the offsets topic

// event is a write to a participant, or to the transaction log if that is -1.
type event struct {
	participant int
	record      txn.Entry
	data        []byte // of record
	ordinal     int64
	epoch       int16
	marker      *partition.Marker
}

// model is the writes of one producer in the order of time.
type model struct {
	events  []event
	commits map[int64]bool
	writes  map[int64]int // by ordinal: how many batches
}

// modelRun drives a coordinator, and adds its writes and those of the participants to a model.
type modelRun struct {
	*model
	t       *rapid.T
	machine *txn.Machine
	request txn.Request
	markers []event // of the last decision, until they are written
}

// log makes the coordinator's records durable, and returns the last.
func (m *modelRun) log(err error) (last txn.Entry) {
	require.NoError(m.t, err)
	m.request.Wall++
	for _, record := range m.machine.TakeRecords() {
		last, err = txn.DecodeRecord(record.Data)
		require.NoError(m.t, err)
		m.events = append(m.events, event{participant: -1, record: last, data: record.Data})
	}
	return last
}

func (m *modelRun) writeMarkers() {
	if m.markers != nil {
		m.machine.Complete(m.request.Now, m.request.ID, m.markers[0].marker.Ordinal)
		m.events, m.markers = append(m.events, m.markers...), nil
	}
}

func (m *modelRun) transact(bump bool) {
	var ordinal int64
	var touched [modelPartitions]bool
	var err error
	for _, n := range rapid.SliceOfN(rapid.IntRange(0, modelPartitions-1), 1, 4).Draw(m.t, "writes") {
		ordinal, err = m.machine.Add(m.request, []txn.Partition{{Index: int32(n)}})
		m.log(err)
		m.writeMarkers()
		m.events = append(m.events, event{participant: n, ordinal: ordinal, epoch: m.request.Producer.Epoch})
		touched[n] = true
		m.writes[ordinal]++
	}
	m.commits[ordinal] = rapid.IntRange(0, 2).Draw(m.t, "outcome") > 0
	m.request.Producer, err = m.machine.End(m.request, m.commits[ordinal], bump)
	decision := m.log(err)
	for n := range touched {
		if touched[n] {
			m.markers = append(m.markers, event{participant: n, marker: new(decision.Marker(0))})
		}
	}
}

func drawModel(t *rapid.T) *model {
	m := &modelRun{
		model: &model{commits: map[int64]bool{}, writes: map[int64]int{}}, t: t, machine: newCoordinator(),
		request: txn.Request{ID: "id", Producer: txn.NoProducer, FreshID: 7, MayPipeline: true},
	}
	var err error
	m.request.Producer, err = m.machine.Init(m.request, 1000)
	m.log(err)
	bump := rapid.Bool().Draw(t, "bump")
	for range rapid.IntRange(1, 5).Draw(t, "transactions") {
		m.transact(bump)
		if rapid.Bool().Draw(t, "pauses") {
			m.writeMarkers()
			m.machine.RecordCompletion(m.request.Now, m.request.ID)
			m.log(nil)
		}
	}
	m.writeMarkers()
	return m.model
}

func newCoordinator() *txn.Machine {
	store, _ := txn.Restore(nil)
	return txn.NewMachine(txn.Now{}, store, 1<<20)
}

// survivors is what a participant has kept.
type survivors struct {
	markers []seenMarker
	open    []event
	visible map[int64]int // by ordinal: committed batches
}

func (s *survivors) end(m partition.Marker) {
	for _, e := range s.open {
		if m.Commit {
			s.visible[e.ordinal]++
		}
	}
	s.markers, s.open = append(s.markers, seenMarker{m, s.open[0].epoch, 1}), nil
}

// addCoordinator adds the records before an event, of which the first trimmed are only in the state.
func (m *model) addCoordinator(t *rapid.T, h *history, cut, trimmed int) {
	var records []txn.Entry
	state, _ := txn.Restore(nil)
	for _, e := range m.events[:cut] {
		if e.participant >= 0 {
			continue
		}
		records = append(records, e.record)
		require.NoError(t, state.Apply(e.data))
	}
	if len(records) > 0 {
		h.addLog(records[min(trimmed, len(records)):])
		h.addEntry(state.Get("id"))
	}
}

func (m *model) addParticipant(h *history, n, cut int) *survivors {
	s := &survivors{visible: map[int64]int{}}
	for _, e := range m.events[:cut] {
		if e.participant == n && e.marker != nil {
			s.end(*e.marker)
		} else if e.participant == n {
			s.open = append(s.open, e)
		}
	}
	x := &participant{
		id: txn.Partition{Index: int32(n)}, name: fmt.Sprint(n), offsets: n == modelPartitions-1, truncated: true,
	}
	var last []partition.LastMarker
	var open []partition.OpenTransaction
	lowest := int64(1)
	if k := len(s.markers) - 1; k >= 0 {
		lowest = s.markers[k].Ordinal + 1
		last = append(last, partition.LastMarker{ProducerID: 7, Ordinal: lowest - 1, Timestamp: 1})
	}
	if len(s.open) > 0 {
		if x.offsets {
			lowest = s.open[0].ordinal
		}
		abort := partition.Marker{ProducerID: 7, ProducerEpoch: s.open[0].epoch, Ordinal: lowest}
		open = append(open, partition.OpenTransaction{Abort: abort})
	}
	h.addParticipant(x, last, open)
	return s
}

// TestPlanEndsEveryTransactionAndListsThePartialOnes cuts each log off at its own moment, or all at the same.
func TestPlanEndsEveryTransactionAndListsThePartialOnes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m, h, consistent := drawModel(t), newHistory(), rapid.Bool().Draw(t, "consistent")
		moment := rapid.IntRange(0, len(m.events))
		coordinatorCut, trimmed := moment.Draw(t, "coordinator"), rapid.IntRange(0, 1).Draw(t, "trimmed")*moment.Draw(t, "to")
		m.addCoordinator(t, h, coordinatorCut, trimmed)
		h.holed = trimmed > 0 && rapid.Bool().Draw(t, "lost instead of trimmed")
		var kept []*survivors
		for n := range modelPartitions {
			cut := coordinatorCut
			if !consistent {
				cut = moment.Draw(t, "participant")
			}
			kept = append(kept, m.addParticipant(h, n, cut))
		}
		h.markForgotten(consistent)
		ahead := h.aheadOfCoordinators()
		for n, s := range kept {
			x := txn.Partition{Index: int32(n)}
			for _, marker := range s.markers {
				if ahead[x] != nil && marker.Ordinal >= ahead[x][7] {
					h.addMarker(x, marker)
				}
			}
		}
		p, visible := h.plan(consistent, false), map[int64]int{}
		for n, s := range kept {
			markers := p.markers[txn.Partition{Index: int32(n)}]
			require.Len(t, markers, min(len(s.open), 1))
			for _, marker := range markers {
				s.end(marker)
			}
			for ordinal, batches := range s.visible {
				visible[ordinal] += batches
			}
		}
		for ordinal, batches := range visible {
			require.True(t, m.commits[ordinal], "transaction %d is visible, but had aborted", ordinal)
			if batches < m.writes[ordinal] && (trimmed == 0 || h.holed || consistent) {
				require.NotEmpty(t, p.Partial, "transaction %d is partial", ordinal)
			}
		}
		if !consistent {
			return
		}
		require.Empty(t, p.Partial)
		for _, e := range m.events[:coordinatorCut] {
			if e.record.Status == txn.PrepareCommit {
				require.Equal(t, m.writes[e.record.Ordinal], visible[e.record.Ordinal])
			}
		}
	})
}

// A partition's next leader can store a checkpoint before the previous one has uploaded its last records.
func TestAProducerIsListedIfAGapLiesBeforeItsMarker(t *testing.T) {
	for _, c := range []struct {
		name       string
		gaps       []replica.Gap
		checkpoint int64
		listed     bool
	}{
		{"only a lost end", []replica.Gap{{From: 8, To: 11}, {From: 11, To: 100}}, 8, false},
		{"a checkpoint past a gap", []replica.Gap{{From: 8, To: 11}, {From: 11, To: 100}}, 11, true},
		{"records past a gap", []replica.Gap{{From: 6, To: 8}, {From: 11, To: 100}}, 0, true},
		{"a gap before the log start", []replica.Gap{{From: 1, To: 5}, {From: 11, To: 100}}, 11, false},
	} {
		l := streamLog{name: "t-0", truncated: true, start: 5, end: 100, gaps: c.gaps}
		l.noteGaps(c.checkpoint)
		h := newHistory()
		h.addParticipant(&l.participant, []partition.LastMarker{{ProducerID: 7, Ordinal: 3}}, nil)
		require.Equal(t, c.listed, len(h.plan(false, false).Partial) > 0, c.name)
	}
}
