package workload

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/sim/check"
)

// batchReader reads record batches as clients do: every batch's CRC is checked and every record taken apart. What it
// read of a partition it remembers, because clients read the same batches again and again: the same bytes say the
// same, and comparing them is quick.
type batchReader struct {
	dec   *batch.Decoder
	known map[check.Partition]*knownLog
	one   knownLog // what readOne read last
}

// knownLog is a stretch of a log: batches that followed one another in answers.
type knownLog struct {
	batches [][]byte
	room    []byte // where the next ones are kept; what is full is left to those in it
	stretch
}

// roomBytes is how much room is made at a time.
const roomBytes = 64 << 10

// keep adds a batch, whose bytes the caller may use again.
func (l *knownLog) keep(b []byte) {
	if cap(l.room)-len(l.room) < len(b) {
		l.room = make([]byte, 0, max(roomBytes, len(b)))
	}
	at := len(l.room)
	l.room = append(l.room, b...)
	l.batches = append(l.batches, l.room[at:len(l.room):len(l.room)])
}

// stretch is records that follow one another, in the order of their offsets. It is shared: nobody changes it.
type stretch struct {
	records []check.Record
	origins []origin // of each record
}

// origin is what else is known of a record.
type origin struct {
	time  int64 // of the record, Unix ms
	next  int64 // the offset behind its batch
	batch int   // its batch, in batches
	epoch int32 // its batch's leader epoch
}

func (s stretch) part(i, j int) stretch { return stretch{s.records[i:j:j], s.origins[i:j:j]} }

// since is how many records have offsets below offset.
func (s stretch) since(offset int64) int {
	i, _ := slices.BinarySearchFunc(s.records, offset, func(r check.Record, offset int64) int {
		return cmp.Compare(r.Offset, offset)
	})
	return i
}

// next is the offset behind the last batch, or from if there is none.
func (s stretch) next(from int64) int64 {
	if len(s.origins) == 0 {
		return from
	}
	return max(from, s.origins[len(s.origins)-1].next)
}

// read returns the records of data, which are batches of p, at or after from.
func (r *batchReader) read(p check.Partition, data []byte, from int64) (stretch, error) {
	if len(data) == 0 {
		return stretch{}, nil
	}
	if r.known == nil {
		r.known = map[check.Partition]*knownLog{}
	}
	log := r.known[p]
	if log == nil {
		log = &knownLog{}
		r.known[p] = log
	}
	i, j, n := log.recall(data, from)
	if n < len(data) {
		k, err := r.learn(log, data[n:], n > 0)
		if err != nil {
			delete(r.known, p)
			return stretch{}, err
		}
		if n == 0 {
			i = k
		}
		j = len(log.records)
	}
	s := log.part(i, j)
	return s.part(s.since(from), len(s.records)), nil
}

// readOne returns the records of the batches in data, which it does not remember. They last until the next call.
func (r *batchReader) readOne(data []byte) ([]check.Record, error) {
	r.one = knownLog{r.one.batches[:0], r.one.room[:0], stretch{r.one.records[:0], r.one.origins[:0]}}
	_, err := r.learn(&r.one, data, true)
	return r.one.records, err
}

// recall finds out how many bytes data, the answer to a fetch from an offset, begins with that are known: the records
// from i to j.
func (l *knownLog) recall(data []byte, from int64) (i, j, n int) {
	i = l.since(from)
	if i == len(l.records) {
		return 0, 0, 0
	}
	k := l.origins[i].batch
	for ; n < len(data) && k < len(l.batches); k++ {
		if !bytes.HasPrefix(data[n:], l.batches[k]) {
			return 0, 0, 0 // another one, or a part of it
		}
		n += len(l.batches[k])
	}
	j, _ = slices.BinarySearchFunc(l.origins, k, func(o origin, k int) int { return cmp.Compare(o.batch, k) })
	return i, j, n
}

// learn takes data apart. It follows what is known if behind says so, or else takes the place of what is known from
// its first offset on. The records of data are those from first.
func (r *batchReader) learn(l *knownLog, data []byte, behind bool) (first int, err error) {
	first = len(l.records)
	for begin := true; len(data) > 0; begin = false {
		b, err := batch.Parse(data)
		if err != nil {
			return 0, err
		}
		if b.ComputeCRC() != b.CRC() {
			return 0, fmt.Errorf("batch at offset %d fails its CRC", b.BaseOffset())
		}
		if begin && !behind {
			l.forget(b.BaseOffset())
			first = len(l.records)
		} else if end := l.next(0); b.BaseOffset() < end {
			return 0, fmt.Errorf("batch at offset %d follows one that ends at %d", b.BaseOffset(), end)
		}
		if err := r.take(l, b); err != nil {
			return 0, err
		}
		data = data[b.Size():]
	}
	return first, nil
}

// forget drops every batch that reaches offset or lies behind it.
func (l *knownLog) forget(offset int64) {
	i := l.since(offset)
	for i > 0 && l.origins[i-1].next > offset {
		i--
	}
	if i < len(l.records) {
		l.batches, l.stretch = l.batches[:l.origins[i].batch], l.part(0, i)
	}
}

// take adds the records of b.
func (r *batchReader) take(l *knownLog, b batch.Batch) error {
	if r.dec == nil {
		r.dec = batch.NewDecoder(8 << 20)
	}
	if err := r.dec.Open(b); err != nil {
		return err
	}
	n := min(max(0, int(b.Count())), len(b))
	l.records, l.origins = roomFor(l.records, n), roomFor(l.origins, n)
	var rec batch.Record
	for r.dec.Next(&rec) {
		v, ok := parseToken(rec.Value)
		if !ok {
			return fmt.Errorf("record at offset %d was not produced by the workload", rec.Offset)
		}
		l.records = append(l.records, check.Record{Offset: rec.Offset, Value: v})
		l.origins = append(l.origins, origin{rec.Timestamp, b.NextOffset(), len(l.batches), b.LeaderEpoch()})
	}
	l.keep(b)
	return r.dec.Err()
}

// roomFor returns s with room for n more. What is read of a log doubles its room: append alone would copy a long log
// four times as often.
func roomFor[T any](s []T, n int) []T {
	if cap(s)-len(s) >= n {
		return s
	}
	return slices.Grow(s, len(s)+n)
}
