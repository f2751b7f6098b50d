package usage

import (
	"cmp"
	"maps"
	"math/big"
	"slices"
	"strings"
)

// Total is a sum of Counts.
type Total struct {
	Counts
	wraps uint64 // of StoredByteSeconds, which 7 TB reach in a month
}

// Add adds another total.
func (t *Total) Add(more Total) {
	t.add(more.Counts)
	t.wraps += more.wraps
	if t.StoredByteSeconds < more.StoredByteSeconds {
		t.wraps++
	}
}

// Stored returns all byte-seconds of storage. The field has only their low 64 bits.
func (t Total) Stored() *big.Int {
	n := new(big.Int).SetUint64(t.wraps)
	return n.Lsh(n, 64).Add(n, new(big.Int).SetUint64(t.StoredByteSeconds))
}

// Row is a tenant's usage in the hours from From up to, but not including, To.
type Row struct {
	Tenant   string
	From, To Hour
	Total
}

// Tally sums records. It keeps its rows and the latest sheet of each writer, however many records there are.
type Tally struct {
	from, to, step Hour

	rows  []Row
	index map[rowKey]int // of rows
	open  []*openSheet
	byLog map[logKey]*openSheet
}

type rowKey struct {
	tenant string
	from   Hour
}

// logKey names records that are read in the order in which they were written.
type logKey struct {
	Writer
	partition int32
}

// openSheet is a sheet whose pages may still be replaced.
type openSheet struct {
	number uint32
	hour   Hour
	pages  map[uint32][]byte
}

// NewTally returns a tally of the hours from from up to, but not including, to. With a step above 0, a tenant has a row
// for each so many hours.
func NewTally(from, to, step Hour) *Tally {
	return &Tally{
		from: from, to: to, step: cmp.Or(step, to-from), index: map[rowKey]int{}, byLog: map[logKey]*openSheet{},
	}
}

// Partitions returns the partitions of Topic that the tally needs.
func (t *Tally) Partitions() (list []int32) {
	for h := t.from; h < t.to && len(list) < Partitions; _, h = h.Month() {
		list = append(list, h.Partition())
	}
	return list
}

// Add takes the next record of a partition. It keeps no reference to it.
func (t *Tally) Add(r Record) error {
	k, err := ParseKey(r.Key)
	if err != nil || k.Hour < t.from || k.Hour >= t.to {
		return err
	}
	log := logKey{k.Writer, k.Hour.Partition()}
	s := t.byLog[log]
	switch {
	case s == nil:
		s = &openSheet{k.Sheet, k.Hour, map[uint32][]byte{}}
		t.byLog[log] = s
		t.open = append(t.open, s)
	case k.Sheet < s.number: // a late copy of what has been summed
		return nil
	case k.Sheet > s.number:
		if err := t.sum(s); err != nil {
			return err
		}
		*s = openSheet{k.Sheet, k.Hour, map[uint32][]byte{}}
	}
	s.pages[k.Page] = append(s.pages[k.Page][:0], r.Value...)
	return nil
}

func (t *Tally) sum(s *openSheet) error {
	from := s.hour - (s.hour-t.from)%t.step
	for _, page := range slices.Sorted(maps.Keys(s.pages)) {
		for value := s.pages[page]; len(value) > 0; {
			tenant, counts, rest, err := cutLine(value)
			if err != nil {
				return err
			}
			t.row(tenant, from).Add(Total{Counts: counts})
			value = rest
		}
	}
	return nil
}

func (t *Tally) row(tenant []byte, from Hour) *Row {
	i, known := t.index[rowKey{string(tenant), from}]
	if !known {
		i = len(t.rows)
		t.rows = append(t.rows, Row{Tenant: string(tenant), From: from, To: min(from+t.step, t.to)})
		t.index[rowKey{t.rows[i].Tenant, from}] = i
	}
	return &t.rows[i]
}

// Rows returns the usage so far, by tenant and time. More records may be added afterwards.
func (t *Tally) Rows() ([]Row, error) {
	all := *t
	all.rows, all.index = slices.Clone(t.rows), maps.Clone(t.index)
	for _, s := range t.open {
		if err := all.sum(s); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(all.rows, func(a, b Row) int {
		return cmp.Or(strings.Compare(a.Tenant, b.Tenant), cmp.Compare(a.From, b.From))
	})
	return all.rows, nil
}
