package txnrestore

import (
	"slices"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/partition"
)

// A marker for a deleted topic counts as written once the metadata keeps it (rule 126). Its coordinator may long have
// forgotten the transaction.

// skipKeptOrdinals notes that a transaction which began after an undeletion is none of those that ended before it. The
// partition lacks the markers of those that had written nothing there.
func (l *streamLog) skipKeptOrdinals() {
	for i, t := range l.open {
		for _, m := range l.kept {
			if m.GetProducerId() == t.Abort.ProducerID && m.GetEnd() > 0 && t.First >= m.GetEnd() {
				l.open[i].Abort.Ordinal = max(l.open[i].Abort.Ordinal, m.GetOrdinal()+1)
			}
		}
	}
}

// takeKeptMarkers brings l to the state that it would have if it had got the kept markers. l must lack no record from
// before them. Otherwise an open transaction could be an earlier one, whose own marker is lost.
func (l *streamLog) takeKeptMarkers() {
	stillOpen := map[int64]bool{}
	l.open = slices.DeleteFunc(l.open, func(t partition.OpenTransaction) bool {
		m, found := replica.MissedMarker(t, l.kept)
		ends := found && (!t.InDoubt || !m.Commit || m.Ordinal == t.Abort.Ordinal)
		if ends {
			l.missed = append(l.missed, m)
		} else {
			stillOpen[t.Abort.ProducerID] = found
		}
		return ends
	})
	for _, kept := range l.kept {
		m := replica.MarkerOf(kept)
		if !stillOpen[m.ProducerID] {
			l.raiseLastMarker(m)
		}
	}
}

func (l *streamLog) raiseLastMarker(m partition.Marker) {
	i := slices.IndexFunc(l.markers, func(last partition.LastMarker) bool { return last.ProducerID == m.ProducerID })
	if i < 0 {
		i = len(l.markers)
		l.markers = append(l.markers, partition.LastMarker{ProducerID: m.ProducerID})
	}
	l.markers[i].Ordinal = max(l.markers[i].Ordinal, m.Ordinal)
}

// addKeptDecisions adds the decisions that the transaction log has lost, and the metadata has kept.
func (h *history) addKeptDecisions(l *streamLog) {
	for _, kept := range l.kept {
		m := replica.MarkerOf(kept)
		if m.Ordinal > h.producer(m.ProducerID).decided {
			h.addMarker(l.id, seenMarker{Marker: m, dataEpoch: -1})
		}
	}
}
