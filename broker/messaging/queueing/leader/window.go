package leader

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

// logWindow is a part of the log, decoded. Its records are never changed.
type logWindow struct {
	from, next int64 // it covers the offsets from from up to, but excluding, next
	records    []batch.Record
	bytes      int
}

// find returns the record at an offset. If the offset has none, it returns the number of offsets up to the next record
// or the window's end. ok is false outside the window.
func (w *logWindow) find(offset int64) (r *batch.Record, gap int64, ok bool) {
	if offset < w.from || offset >= w.next {
		return nil, 0, false
	}
	if i := offset - w.from; i < int64(len(w.records)) && w.records[i].Offset == offset { // most logs have no gaps
		return &w.records[i], 0, true
	}
	i, found := slices.BinarySearchFunc(w.records, offset, func(r batch.Record, offset int64) int {
		return cmp.Compare(r.Offset, offset)
	})
	switch {
	case found:
		return &w.records[i], 0, true
	case i < len(w.records):
		return nil, w.records[i].Offset - offset, true
	}
	return nil, w.next - offset, true
}

// windows caches the two parts of its log that a partition queue has read last, so that redeliveries do not displace
// the records for first deliveries. partitionQueue.scanning guards it.
type windows struct {
	latest, earlier logWindow
	// Each reader has its own read-ahead: ahead serves first deliveries, and behind serves all other reads.
	ahead, behind *forward.Reader
}

// find is logWindow.find for both windows. It makes the window that has the offset the latest, so that the next read
// replaces the other.
func (ws *windows) find(offset int64) (r *batch.Record, gap int64, ok bool) {
	if r, gap, ok = ws.latest.find(offset); ok {
		return r, gap, true
	}
	ws.latest, ws.earlier = ws.earlier, ws.latest
	if r, gap, ok = ws.latest.find(offset); !ok {
		ws.latest, ws.earlier = ws.earlier, ws.latest
	}
	return r, gap, ok
}

func (ws *windows) bytes() int { return ws.latest.bytes + ws.earlier.bytes }

// dropBelow forgets the windows that end at or below an offset.
func (ws *windows) dropBelow(offset int64) {
	for _, w := range []*logWindow{&ws.latest, &ws.earlier} {
		if w.next <= offset {
			*w = logWindow{}
		}
	}
}

// read fills a window from an offset on. first says that no scan has passed the offset yet. The window may stay empty
// while the records are being loaded from the object store.
func (pq *partitionQueue) read(sc *host.Scope, s *search, offset int64, first bool) error {
	if pq.cluster.Now() >= s.until {
		return errSlow
	}
	sc, cancel := sc.Child(s.until)
	defer cancel()
	ws := &pq.windows
	if ws.ahead == nil {
		ws.ahead = pq.cluster.Forwarder.NewReader()
		ws.behind = pq.cluster.Forwarder.NewReader()
	}
	reader := ws.behind
	maxBytes := behindBytes
	if first {
		reader = ws.ahead
	}
	if first || offset == ws.latest.next || offset == ws.earlier.next { // the read is sequential
		maxBytes = aheadBytes
	}
	var got forward.Fetched
	var err error
	if selector, selects := s.match.(queuedef.Selector); selects {
		got, err = pq.readSelected(sc, s, selector, offset, maxBytes)
	} else {
		memory := s.admission(pq.cluster.Forwarder)
		got, err = reader.ReadAdmitted(sc, memory, pq.address(), offset, maxBytes, time.Second)
		if s.memory == nil {
			memory.Hold.Release()
		}
	}
	if err != nil && sc.Err() != nil {
		return errSlow
	} else if err != nil {
		return err
	}
	w := logWindow{from: offset, next: got.Next, records: got.Records}
	for i := range w.records {
		const decodedBytes = 64
		w.bytes += decodedBytes + queuedef.SizeOf(&w.records[i])
	}
	ws.earlier = ws.latest
	ws.latest = w
	return nil
}

// readSelected reads through a Selector. All readers of a Selector share one copy of a large record, so only a search
// that will encode the record in a reply must reserve memory for it.
func (pq *partitionQueue) readSelected(
	sc *host.Scope, s *search, by queuedef.Selector, offset int64, limit int,
) (forward.Fetched, error) {
	isLarge := func(r batch.Record) bool { return queuedef.SizeOf(&r) > queuedef.OrdinaryBytesMax }
	for f := pq.cluster.Forwarder; ; {
		got, err := by.Read(sc, pq.address(), offset, limit)
		if err != nil || s.memory == nil || !slices.ContainsFunc(got.Records, isLarge) {
			return got, err
		}
		size := forward.SizeOf(got.Records)
		if f.TryAdmit(s.admission(f), size) {
			return got, nil
		}
		// The search waits for memory without the records, and then reads again. Otherwise every waiting search could keep
		// different records in memory.
		if err := f.Admit(sc, s.admission(f), size); err != nil {
			return forward.Fetched{}, err
		}
	}
}

// admission returns the memory reservation for the next read. If the search has no s.memory, the reservation is new and
// the caller releases it after the read: only the windows keep the records then, and endScan accounts for those.
func (s *search) admission(f *forward.Forwarder) forward.Admission {
	if s.memory == nil {
		return forward.Admission{Hold: f.NewHold(string(s.names))}
	}
	return forward.Admission{Hold: s.memory, Beside: s.foundBytes}
}
