package records

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/kafkaops"
)

// Limits of a page.
const (
	LimitMax = 200 // records
	// A page ends with the batch that uses up its budget of bytes or of time. Compressed records count against the bytes
	// both before and after decompression.
	budgetBytes      = 64 << 20
	budgetTime       = 3 * time.Second
	unpackedBytesMax = 16 << 20 // of one batch
	headersMax       = 10_000   // of one record, that a filter looks at
	failuresMax      = 5
)

// Errors besides Kafka's.
var (
	ErrNoRecord       = errors.New("no record has this offset")
	ErrCursor         = errors.New("the topic was deleted and created again; start the search anew")
	ErrUnknownOutcome = errors.New("the record may or may not have been stored; check the topic before you try again")
)

// Query asks for a page. The pages of one search differ only in Cursor.
type Query struct {
	Filter
	Partitions []int32            // none means all
	From       *kafkaops.Position // nil lists the newest records first
	// Uncommitted includes aborted and undecided records, and transaction markers.
	Uncommitted bool
	Limit       int
	Cursor      *Cursor // an earlier Page's Next
	After       *Cursor // an earlier Page's Newer, which leaves out the records up to then

	Budget int // bytes; 0 is the default, which is also the most
}

// Cursor holds a place in each of some partitions.
type Cursor struct {
	TopicID string  `json:"topicId"`
	Places  []place `json:"places"` // in the order in which they are to be read
}

// place is a partition's position in a Cursor. In JSON it is an array of its three fields, which keeps a cursor of
// thousands of partitions small.
type place struct {
	partition int32
	offset    int64 // or unplaced
	window    int64 // how many offsets the next backward step reads
}

// MarshalJSON implements json.Marshaler.
func (p place) MarshalJSON() ([]byte, error) {
	return json.Marshal([3]int64{int64(p.partition), p.offset, p.window})
}

// UnmarshalJSON implements json.Unmarshaler.
func (p *place) UnmarshalJSON(text []byte) error {
	var fields [3]int64
	if err := json.Unmarshal(text, &fields); err != nil {
		return err
	}
	*p = place{partition: int32(fields[0]), offset: fields[1], window: fields[2]}
	return nil
}

// Page is a part of a search.
type Page struct {
	Records []Record `json:"records"`
	Next    *Cursor  `json:"next"`  // nil after the last page
	Newer   *Cursor  `json:"newer"` // for Query.After; set only on the first page of the newest records
	// Exhausted is set if the budget ended the page, so that the next one may have records that sort before these.
	Exhausted  bool     `json:"exhausted"`
	Throttled  bool     `json:"throttled"`  // a quota ended the page
	Unread     bool     `json:"unread"`     // some partition is known to have more offsets to read
	Scanned    int64    `json:"scanned"`    // records
	HidAborted bool     `json:"hidAborted"` // aborted records were left out
	Unstable   int64    `json:"unstable"`   // offsets that were left out because of open transactions
	Failed     int      `json:"failed"`     // partitions that could not be read; Next has them
	Failures   []string `json:"failures"`   // the first few
	Undecoded  string   `json:"undecoded"`  // the first reason why a scanned field that names a schema is only bytes
}

// Search returns one page.
func (t *Topic) Search(ctx context.Context, q Query) (*Page, error) {
	s, err := t.newScan(ctx, q, clipRow)
	if err != nil {
		return nil, err
	}
	return s.run(ctx)
}

// Lookup returns the record at an offset, whatever its transaction's state.
func (t *Topic) Lookup(ctx context.Context, partition int32, offset int64, clip Clip) (*Record, error) {
	var start kafkaops.Position
	s, err := t.newScan(ctx, Query{Partitions: []int32{partition}, From: &start, Uncommitted: true, Limit: 1}, clip)
	if err != nil {
		return nil, err
	}
	p := s.parts[0]
	if p.err != nil {
		return nil, p.err
	}
	if offset < p.low || offset >= p.high {
		return nil, fmt.Errorf("%w: the log of partition %d starts at %d and ends before %d",
			ErrNoRecord, partition, p.low, p.high)
	}
	p.low, p.high = offset, offset+1
	page, err := s.run(ctx)
	switch {
	case err != nil:
		return nil, err
	case len(page.Records) > 0:
		return &page.Records[0], nil
	case page.Next != nil:
		return nil, cmp.Or(p.err, context.DeadlineExceeded)
	}
	return nil, fmt.Errorf("%w: compaction has removed it, or a recovery skipped it", ErrNoRecord)
}

// scan fills one page. It fetches from the partitions in turn, and offers each matching record to best, which keeps the
// first Limit records in the order of their timestamps. A scan runs forward from Query.From, or backward from the
// newest records.
type scan struct {
	Query
	topic    *Topic
	clip     Clip
	decoder  *batch.Decoder
	deadline time.Time
	parts    []*part     // in the order in which they are to be read
	best     []candidate // sorted, and at most Limit
	page     Page
}

// part is one partition of a scan.
type part struct {
	id        int32
	low, high int64  // the offsets that are left to read
	stable    int64  // the last stable offset
	window    int64  // how many offsets the next backward step reads
	rank      int64  // of its latest candidate, or else of its first record if that is known
	full      bool   // a record did not fit on the page, so no later one may
	alone     bool   // it is fetched by itself, to find the batch that made a response too large
	offered   bool   // it has offered a record to this page
	newer     *place // its place in Page.Newer
	err       error
}

func (p *part) wantsMore() bool { return p.low < p.high && !p.full && p.err == nil }

// candidate is a record that is on the page unless records of lower rank displace it. Its rank is its timestamp,
// negated when reading backward. A rank is raised to that of the partition's previous record if it would be lower, so
// that a partition's records stay in offset order whatever their timestamps.
type candidate struct {
	Record
	rank int64
	part *part
}

func (s *scan) backward() bool { return s.From == nil }

func (s *scan) spent() bool { return s.Budget <= 0 || time.Now().After(s.deadline) }

func (t *Topic) newScan(ctx context.Context, q Query, clip Clip) (*scan, error) {
	if !t.May(kadm.OpRead) { // Fetch enforces it, but an empty topic needs no fetch
		return nil, kerr.TopicAuthorizationFailed
	}
	for _, c := range []*Cursor{q.Cursor, q.After} {
		if c != nil && c.TopicID != t.ID.String() {
			return nil, ErrCursor
		}
	}
	q.Budget = min(cmp.Or(q.Budget, budgetBytes), budgetBytes)
	s := &scan{Query: q, topic: t, clip: clip, decoder: batch.NewDecoder(unpackedBytesMax)}
	s.decoder.LimitHeaders(headersMax)
	ids := slices.Clone(q.Partitions)
	if q.Cursor != nil {
		ids = q.Cursor.partitions()
	}
	ids, err := kafkaops.SelectPartitions(t.TopicDetail, ids)
	if err != nil {
		return nil, err
	}
	if q.Cursor == nil {
		slices.Sort(ids)
		ids = slices.Compact(ids)
	}
	s.place(ctx, ids)
	s.deadline = time.Now().Add(budgetTime)
	return s, nil
}

// partitions returns each partition once.
func (c *Cursor) partitions() (ids []int32) {
	seen := map[int32]bool{}
	for _, p := range c.Places {
		if !seen[p.partition] {
			seen[p.partition] = true
			ids = append(ids, p.partition)
		}
	}
	return ids
}

// index returns the cursor's places by partition. It returns an empty map for a nil cursor.
func (c *Cursor) index() map[int32]place {
	places := map[int32]place{}
	if c != nil {
		for _, p := range c.Places {
			places[p.partition] = p
		}
	}
	return places
}

// unplaced is the offset in a cursor of a partition whose leader has yet to tell its offsets.
const unplaced = -1

// place finds the offsets that each partition has to read.
func (s *scan) place(ctx context.Context, ids []int32) {
	bounds := s.topic.Bounds(ctx, ids)
	resumed := s.Cursor.index()
	floors := s.After.index()
	timed := s.timedOffsets(ctx, ids, resumed)
	if s.backward() && s.Cursor == nil {
		s.page.Newer = &Cursor{TopicID: s.topic.ID.String(), Places: make([]place, len(ids))}
	}
	for i, id := range ids {
		b := bounds[id]
		p := &part{id: id, low: max(b.Start, floors[id].offset), high: b.End, stable: b.Stable, rank: math.MinInt64}
		p.window = s.firstWindow(len(ids))
		p.err = cmp.Or(b.Err, timed[id].err)
		if !s.Uncommitted {
			p.high = b.Stable
			s.page.Unstable += b.End - b.Stable
		}
		if s.page.Newer != nil {
			p.newer = &s.page.Newer.Places[i]
			*p.newer = place{partition: id, offset: max(p.low, p.high)}
		}
		at, found := resumed[id]
		if !found {
			at.offset = unplaced
		}
		s.parts = append(s.parts, p)
		switch {
		case p.err != nil:
			p.low, p.high = at.offset, at.offset // for the next cursor
		case at.offset != unplaced && s.backward():
			p.high = min(p.high, at.offset)
			p.window = min(max(at.window, 1), windowMax) // the client sent the cursor, so it may hold any number
		case at.offset != unplaced:
			p.low = max(p.low, at.offset)
		case !s.backward():
			first := timed[id].offset
			if first < 0 { // no record is that late
				first = p.high
			}
			p.low = s.From.Within(p.low, p.high, first).At
			if listed, isListed := timed[id]; isListed && listed.offset == p.low && !s.selective() {
				p.rank = listed.timestamp
			}
		}
	}
	slices.SortStableFunc(s.parts, func(a, b *part) int { return cmp.Compare(a.rank, b.rank) })
}

// ruleOut marks a partition as full if even its first record is too late for the page. Otherwise a page would fetch a
// batch of every partition, however many the topic has.
func (s *scan) ruleOut(p *part) {
	if !p.offered && len(s.best) == s.Limit && p.rank >= s.best[s.Limit-1].rank {
		p.full = true
	}
}

// timedOffsets looks up the first record from From on, in the partitions that the cursor does not place. It does so for
// a time, and for the start of a search that ruleOut can shorten.
func (s *scan) timedOffsets(ctx context.Context, ids []int32, resumed map[int32]place) map[int32]listedOffset {
	if s.backward() {
		return nil
	}
	ms, isTime := s.From.Time()
	if !isTime && (!s.From.IsStart() || s.selective() || len(ids) <= s.Limit) {
		return nil
	}
	ids = slices.DeleteFunc(slices.Clone(ids), func(id int32) bool {
		at, found := resumed[id]
		return found && at.offset != unplaced
	})
	return s.topic.listOffsets(ctx, ids, ms, readUncommitted)
}

// firstWindow returns how many offsets the first backward step of each partition reads. It assumes that the records of
// a page are spread evenly over the partitions, and that a filter matches few.
func (s *scan) firstWindow(partitions int) int64 {
	if s.selective() {
		return 256
	}
	return int64(s.Limit/partitions + 2)
}

func (s *scan) run(ctx context.Context) (*Page, error) {
	for !s.page.Exhausted {
		round := s.nextRound()
		if len(round) == 0 {
			break
		}
		if err := s.read(ctx, round); err != nil {
			return nil, err
		}
		s.page.Exhausted = (s.spent() || s.page.Throttled) && slices.ContainsFunc(s.parts, (*part).wantsMore)
	}
	s.page.Records = make([]Record, len(s.best))
	for i, c := range s.best {
		s.page.Records[i] = c.Record
	}
	next := &Cursor{TopicID: s.topic.ID.String()}
	for _, p := range s.parts {
		s.noteFailure(p)
		at := p.low
		if s.backward() {
			at = p.high
		}
		switch {
		case p.low >= p.high:
		// The caller follows new records, and an error or a quota kept this partition from giving any. Move its place in
		// Newer back, so that the next poll tries these offsets again.
		case s.After != nil && p.newer != nil && !p.offered && (p.err != nil || s.page.Throttled):
			p.newer.offset = p.low
		default:
			s.page.Unread = true
		}
		if p.low < p.high || p.err != nil {
			next.Places = append(next.Places, place{partition: p.id, offset: at, window: p.window})
			s.page.Next = next
		}
	}
	return &s.page, nil
}

func (s *scan) noteFailure(p *part) {
	if p.err == nil {
		return
	}
	s.page.Failed++
	if len(s.page.Failures) < failuresMax {
		s.page.Failures = append(s.page.Failures, fmt.Sprintf("partition %d: %v", p.id, p.err))
	}
}

// offer puts a partition's next record on the page. If the page is then over its limit, offer removes the last record,
// marks that record's partition as full, and sets its offsets back so that the next page reads the record again.
func (s *scan) offer(p *part, r Record) {
	r.Partition = p.id
	p.offered = true
	switch {
	case r.State == stateTooLarge: // its time is unknown
	case s.backward():
		p.rank = max(p.rank, -r.Timestamp)
	default:
		p.rank = max(p.rank, r.Timestamp)
	}
	// Insert it after all candidates of equal rank, so that a partition's records keep their order.
	i, _ := slices.BinarySearchFunc(s.best, p.rank, func(c candidate, rank int64) int {
		return cmp.Or(cmp.Compare(c.rank, rank), -1)
	})
	s.best = slices.Insert(s.best, i, candidate{r, p.rank, p})
	if len(s.best) <= s.Limit {
		return
	}
	last := s.best[s.Limit]
	s.best = s.best[:s.Limit]
	last.part.full = true
	if s.backward() {
		last.part.high = last.Offset + 1
	} else {
		last.part.low = last.Offset
	}
}
