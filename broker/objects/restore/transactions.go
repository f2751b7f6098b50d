package restore

import (
	"fmt"
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
	"github.com/weirmq/weir/wal/stream"
)

// Logs gives an EndFunc the streams of a rebuilt cluster, including the records that exist only in object WALs.
type Logs struct {
	bucket.Bucket
	State *metadata.State
	// Consistent says that all streams were cut off at the same moment, or not at all.
	Consistent bool
	// PartitionsLost says that partitions were created after the snapshot.
	PartitionsLost bool
	// FirstObject is the first of the keys that new objects may take. Its epoch is the restore's.
	FirstObject metadata.ObjectID

	pending map[rangeID]*pendingRange
}

// rangeID names a range: the part of a stream that was written in one leader epoch.
type rangeID struct {
	stream stream.ID
	epoch  stream.Epoch
}

// pendingRange is what an object WAL holds of a range.
type pendingRange struct {
	log     *objectwal.Log
	entries []wal.Found // by offset
	state   *wal.Found  // the partition state with which the range began; nil if the WAL no longer has it
}

// Transactions is how a restore has ended the unfinished transactions.
type Transactions struct {
	Committed, Aborted int
	Partial            []Partial // by transactional id
}

// Partial describes those committed transactions of one producer of which consumers may get only a part.
type Partial struct {
	TransactionalID string // empty if the coordinator's record of it is lost
	ProducerID      int64
	Count           int
	Since           time.Time // about when the first one ran; zero if that is unknown
	// Partitions may lack records or offsets of the transactions. Each is written as TOPIC-PARTITION.
	Partitions []string
	// Elsewhere says that other partitions may lack some too, because the list of the transactions' partitions is lost.
	Elsewhere bool
}

// Ending is the result of an EndFunc.
type Ending struct {
	Transactions
	Appended []metadata.Piece // as metadata.Salvage.Appended
	Warnings []string
	// With Cuts, the EndFunc has written nothing. It is called again once they are applied.
	Cuts []Cut
}

// Cut gives up what the object WALs have of a stream from an offset on.
type Cut struct {
	Stream    stream.ID
	Partition string // TOPIC-PARTITION
	Offset    int64
}

// EndFunc commits or aborts the unfinished transactions of a rebuilt cluster (rule 61). It writes the records that end
// them to new objects.
type EndFunc func(*host.Scope, *Logs) (Ending, error)

// ReadPending implements stream.Config.Owed: it reads records that were never uploaded from their object WAL. It
// returns only the first headBytes of an entry, unless needsAll, given those bytes, asks for the rest.
func (l *Logs) ReadPending(sc *host.Scope, q stream.OwedRead, needsAll func([]byte) bool) ([]stream.OwedEntry, error) {
	st, _ := l.State.Stream(uint64(q.ID))
	for _, r := range st.Ranges {
		if p := l.pending[rangeID{q.ID, stream.Epoch(r.LeaderEpoch)}]; p != nil && r.Frontier <= q.From && q.From < r.End {
			q.Limit = min(q.Limit, r.End)
			return p.read(sc, q, needsAll)
		}
	}
	return nil, stream.ErrNoObject
}

// IsPending reports whether an offset is restored from an object WAL.
func (l *Logs) IsPending(id stream.ID, offset int64) bool {
	st, _ := l.State.Stream(uint64(id))
	for _, r := range st.Ranges {
		if r.Frontier <= offset && offset < r.End {
			return true
		}
	}
	return false
}

// OpeningState returns the partition state with which a range of the stream began, and the offset of that state. It
// takes the newest range that starts after the offset above and whose state an object WAL still has. It returns
// stream.ErrNoObject if there is none.
func (l *Logs) OpeningState(sc *host.Scope, id stream.ID, above int64) (state []byte, at int64, _ error) {
	st, _ := l.State.Stream(uint64(id))
	for _, r := range slices.Backward(st.Ranges) {
		p := l.pending[rangeID{id, stream.Epoch(r.LeaderEpoch)}]
		if p != nil && p.state != nil && p.state.Base == r.Start && r.Start > above {
			state = make([]byte, p.state.Len)
			return state, r.Start, p.log.ReadAt(sc, p.state.Extent, state)
		}
	}
	return nil, 0, stream.ErrNoObject
}

func (p *pendingRange) read(sc *host.Scope, q stream.OwedRead, needsAll func([]byte) bool) ([]stream.OwedEntry, error) {
	var list []stream.OwedEntry
	first := sort.Search(len(p.entries), func(i int) bool { return p.entries[i].Base+int64(p.entries[i].Count) > q.From })
	for _, e := range p.entries[first:] {
		if e.Base+int64(e.Count) > q.Limit || q.MaxBytes <= 0 {
			break
		}
		data := e.Head
		if len(data) < int(e.Len) && needsAll(data) {
			data = make([]byte, e.Len)
			if err := p.log.ReadAt(sc, e.Extent, data); err != nil {
				return nil, err
			}
		}
		list = append(list, stream.OwedEntry{Base: e.Base, Count: e.Count, MaxTimestamp: e.MaxTimestamp, Data: data})
		q.MaxBytes -= len(data)
	}
	if len(list) == 0 {
		return nil, stream.ErrNoObject
	}
	return list, nil
}

// notePending indexes the records and opening states of an object WAL.
func (r *run) notePending(log *objectwal.Log, entries []wal.Found) {
	for _, e := range entries {
		if e.Count == 0 && e.Kind != wal.KindState {
			continue
		}
		id := rangeID{e.Stream, e.Epoch}
		if r.pending[id] == nil {
			r.pending[id] = &pendingRange{log: log}
		}
		if e.Kind == wal.KindState {
			r.pending[id].state = new(e)
		} else {
			r.pending[id].entries = append(r.pending[id].entries, e)
		}
	}
}

// endTransactions calls the EndFunc, which appends the records that end unfinished transactions to the streams of
// r.State. If it appended any, r.State is built again from the snapshot so that it includes them.
func (r *run) endTransactions(sc *host.Scope) error {
	brokers := r.State.Brokers()
	if len(brokers) == 0 { // the feature level says nothing: it may have been raised after the snapshot
		return nil
	}
	lost := r.found.Progress.Streams > r.base.Progress().Streams
	ending, err := r.end(sc, &Logs{
		Bucket: r.Bucket, State: r.State, Consistent: r.consistent() && !lost, PartitionsLost: lost, pending: r.pending,
		FirstObject: metadata.ObjectID{Broker: brokers[0].ID, Epoch: r.found.Epoch},
	})
	if err != nil {
		return fmt.Errorf("end the transactions: %w", err)
	}
	if len(ending.Cuts) > 0 {
		if err := r.cut(sc, ending.Cuts); err != nil {
			return err
		}
		return r.endTransactions(sc)
	}
	r.Transactions, r.Warnings = ending.Transactions, append(r.Warnings, ending.Warnings...)
	if len(ending.Appended) == 0 {
		return nil
	}
	r.found.Appended = ending.Appended
	return r.rebuild(sc)
}

const cutWarning = "%s is restored only below offset %d: later records could expose a transaction whose abort may " +
	"have been in a lost object"

// repeatCutWarnings warns of the cuts in a snapshot that an earlier restore has stored.
func (r *run) repeatCutWarnings() {
	for _, t := range r.base.Topics() {
		for _, id := range t.Streams {
			st, _ := r.base.Outline(id)
			for _, h := range st.Holes {
				if offset, isCut := h.RestoreCut(); isCut {
					r.Warnings = append(r.Warnings, fmt.Sprintf(cutWarning, fmt.Sprint(t.Name, "-", st.Partition), offset))
				}
			}
		}
	}
}

// cut builds r.State again, without the records that the cuts give up.
func (r *run) cut(sc *host.Scope, cuts []Cut) error {
	ends := map[uint64]int64{}
	for _, c := range cuts {
		ends[uint64(c.Stream)] = c.Offset
		r.warnf(cutWarning, c.Partition, c.Offset)
	}
	if r.found.Cuts == nil {
		r.found.Cuts = map[uint64]int64{}
	}
	maps.Copy(r.found.Cuts, ends)
	var kept []metadata.Piece
	for _, p := range r.found.Pieces {
		if end, isCut := ends[p.Stream]; isCut && p.Object.IsZero() {
			p.End = min(p.End, end)
		}
		if p.Start <= p.End {
			kept = append(kept, p)
		}
	}
	r.found.Pieces = kept
	r.Whole = false
	r.found.Whole = false
	return r.rebuild(sc)
}
