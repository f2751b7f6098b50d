package usage

import "slices"

const (
	// pageLines keeps a record at a few KiB, so that one busy tenant does not have the lines of all others rewritten.
	pageLines = 64
	// sheetsMax bounds the memory of a broker that cannot write. That takes two days or more.
	sheetsMax = 150
)

// Record is a page of a sheet, as Topic stores it.
type Record struct{ Key, Value []byte }

// Ledger is the usage that one broker epoch has counted. Set Writer before the first Take.
type Ledger struct {
	Writer Writer
	// Dropped counts the sheets that were given up because too many were waiting.
	Dropped int

	sheets  []*sheet // oldest first; only the last one grows
	started uint32   // sheets so far
	writing *sheet   // between Take and Done
}

// sheet holds the totals since the writer's hour last changed.
type sheet struct {
	number uint32
	hour   Hour
	lines  []line         // in the order of first use, so that none changes its page
	index  map[string]int // of lines
	dirty  []bool         // by page
}

type line struct {
	tenant string
	Counts
}

// Add counts usage in an hour.
func (l *Ledger) Add(hour Hour, tenant string, c Counts) {
	if c == (Counts{}) {
		return
	}
	s := l.sheetOf(hour)
	i, known := s.index[tenant]
	if !known {
		i = len(s.lines)
		s.index[tenant] = i
		s.lines = append(s.lines, line{tenant: tenant})
	}
	if i/pageLines == len(s.dirty) {
		s.dirty = append(s.dirty, false)
	}
	s.lines[i].add(c)
	s.dirty[i/pageLines] = true
}

func (l *Ledger) sheetOf(hour Hour) *sheet {
	if n := len(l.sheets); n > 0 && l.sheets[n-1].hour == hour {
		return l.sheets[n-1]
	}
	if len(l.sheets) == sheetsMax {
		l.sheets = slices.Delete(l.sheets, 0, 1)
		l.Dropped++
	}
	s := &sheet{number: l.started, hour: hour, index: map[string]int{}}
	l.started++
	l.sheets = append(l.sheets, s)
	return s
}

func (s *sheet) changed() bool { return slices.Contains(s.dirty, true) }

// Stored reports whether everything that was added is durable.
func (l *Ledger) Stored() bool {
	return l.writing == nil && !slices.ContainsFunc(l.sheets, (*sheet).changed)
}

// Writing reports whether a Take waits for its Done.
func (l *Ledger) Writing() bool { return l.writing != nil }

// Take returns the changed pages of the oldest sheet that has any. The caller appends them to the hour's partition, and
// then calls Done. Until then Take returns nothing, so a sheet is complete in the log before the next one begins.
func (l *Ledger) Take() (hour Hour, records []Record) {
	if l.writing != nil || l.Stored() {
		return 0, nil
	}
	l.sheets = slices.Delete(l.sheets, 0, slices.IndexFunc(l.sheets, (*sheet).changed))
	s := l.sheets[0]
	l.writing = s
	for page, dirty := range s.dirty {
		if dirty {
			records = append(records, Record{Key{l.Writer, s.number, s.hour, uint32(page)}.encode(), s.encode(page)})
		}
	}
	clear(s.dirty)
	return s.hour, records
}

func (s *sheet) encode(page int) (value []byte) {
	for _, line := range s.lines[page*pageLines : min((page+1)*pageLines, len(s.lines))] {
		value = appendLine(value, line.tenant, line.Counts)
	}
	return value
}

// Done takes the outcome of the last Take. Unless all its records are known to be durable, the sheet is written again.
// It reports whether a later sheet is waiting and should be taken at once.
func (l *Ledger) Done(durable bool) (more bool) {
	if !durable {
		l.writing.dirty = slices.Repeat([]bool{true}, len(l.writing.dirty))
	}
	l.writing = nil
	return durable && len(l.sheets) > 1
}
