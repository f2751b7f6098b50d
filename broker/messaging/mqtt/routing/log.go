package routing

import (
	"slices"
	"sort"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/host"
)

const (
	// A read of the log asks for scanBytes, or for probeBytes if the index names at most probeRecords.
	scanBytes    = 512 << 10
	probeBytes   = 8 << 10
	probeRecords = 64
	// loadWait is how long one read waits for the object store.
	loadWait = time.Second
	// chunksMax and chunkBytesMax bound the recent records of a log.
	chunksMax     = 32
	chunkBytesMax = 8 << 20
	// indexBytesMin keeps an index useful beside many others.
	indexBytesMin = 64 << 10
	// recordBytes is the memory of a decoded record with its levels, and headerBytes that of a header, without contents.
	recordBytes = 144
	headerBytes = 40
)

// SizeOf estimates the memory of a record. Query.MaxBytes counts in this way.
func SizeOf(r *batch.Record) int {
	n := recordBytes + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += headerBytes + len(h.Key) + len(h.Value)
	}
	return n
}

// chunk is all the committed records of a range of offsets, decoded once for all readers.
type chunk struct {
	span
	records []batch.Record
	levels  []topicLevels // of each record's key
	bytes   int

	// Guarded by ledLog.mu.
	reader *forward.Reader // has read ahead beyond the chunk; nil once the load of the next has taken it
	stale  bool            // no reader has used it since the last sweep
}

func newChunk(s span, records []batch.Record) *chunk {
	c := &chunk{span: s, records: records}
	c.records = records[:c.find(s.to)]
	c.levels = make([]topicLevels, len(c.records))
	for i := range c.records {
		c.levels[i] = levelsOf(records[i].Key)
		c.bytes += SizeOf(&records[i])
	}
	return c
}

func (c *chunk) find(offset int64) int {
	return sort.Search(len(c.records), func(i int) bool { return c.records[i].Offset >= offset })
}

// ledLog is a partition that this broker leads, during one leader epoch, with what its readers share: the recently
// decoded records and the index. Readers that want the same offset wait for one load, so many subscribers cost one
// decoding. It ends with its epoch, because a later log may have other records at the same offsets. The tasks of
// concurrent read requests use it, and release mu while they load.
type ledLog struct {
	*Router
	partition *replica.Partition
	usedAt    host.Time // guarded by Router.mu
	watchers  watchers

	mu      host.Mutex // guards the fields below
	loaded  host.Cond
	loading []int64  // the offsets that are being read
	chunks  []*chunk // least recently used first
	cached  int      // their bytes
	index   index
	charged int
	ended   bool
}

func newLedLog(r *Router, p *replica.Partition) *ledLog {
	l := &ledLog{Router: r, partition: p}
	l.mu.Init(r.h)
	l.loaded.Init(r.h, &l.mu)
	l.watchers.init(l)
	return l
}

// candidate is index.next.
func (l *ledLog) candidate(keys []Key, offset int64) span {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.index.next(keys, offset, l.h.Now())
}

// chunkAt returns a chunk with the first offset of a span, or an empty one while the object store is slow. Readers at
// the same offset share one read.
func (l *ledLog) chunkAt(sc *host.Scope, wanted span, logStart int64) (*chunk, error) {
	c, reader, err := l.lookUp(sc, wanted.from, logStart)
	if reader == nil {
		return c, err
	}
	c, err = l.load(sc, reader, wanted)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.loading = slices.DeleteFunc(l.loading, func(offset int64) bool { return offset == wanted.from })
	l.loaded.Broadcast()
	if err == nil {
		c.reader = reader
		l.use(c, logStart)
	}
	return c, err
}

// lookUp returns the cached chunk that has offset, after waiting for any load at that offset. If there is none, it
// marks the offset as loading and returns a reader, with which the caller must load the chunk.
func (l *ledLog) lookUp(sc *host.Scope, offset, logStart int64) (*chunk, *forward.Reader, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for slices.Contains(l.loading, offset) {
		if err := l.loaded.Wait(sc, 0); err != nil {
			return nil, nil, err
		}
	}
	var previous *chunk
	for i, c := range slices.Backward(l.chunks) {
		if c.from <= offset && offset < c.to {
			l.drop(i)
			l.use(c, logStart)
			return c, nil, nil
		}
		if c.to == offset && c.reader != nil {
			previous = c
		}
	}
	l.loading = append(l.loading, offset)
	if previous == nil {
		return nil, l.deps.Forwarder.NewReader(), nil
	}
	reader := previous.reader
	previous.reader = nil
	return nil, reader, nil
}

func (l *ledLog) load(sc *host.Scope, reader *forward.Reader, wanted span) (*chunk, error) {
	maxBytes := scanBytes
	if wanted.to-wanted.from <= probeRecords {
		maxBytes = probeBytes
	}
	address := forward.Partition{Topic: l.partition.TopicID(), Index: l.partition.Index}
	got, err := reader.Read(sc, address, wanted.from, maxBytes, loadWait)
	if err != nil {
		return nil, err
	}
	// The next leader may have served the read. Cut it off at this leader's end, since later records are not of this
	// epoch.
	_, end, err := l.partition.Bounds()
	if err != nil {
		return nil, err
	}
	return newChunk(span{wanted.from, max(wanted.from, min(got.Next, end))}, got.Records), nil
}

// use makes a chunk the latest, and indexes it. l.mu is held.
func (l *ledLog) use(c *chunk, logStart int64) {
	c.stale = false
	l.chunks = append(l.chunks, c)
	l.cached += c.bytes
	budget := l.budget()
	for len(l.chunks) > chunksMax || len(l.chunks) > 1 && l.cached > min(budget, chunkBytesMax) {
		l.drop(0)
	}
	l.index.add(c)
	budget = max(budget, indexBytesMin)
	if host.Buggify(l.h, "broker.mqtt.shrink") {
		budget = 8 * indexKeyBytes
	}
	l.index.shrink(budget, logStart)
	l.charge()
}

func (l *ledLog) drop(i int) {
	l.cached -= l.chunks[i].bytes
	l.chunks = slices.Delete(l.chunks, i, i+1)
}

func (l *ledLog) charge() {
	bytes := 0
	if !l.ended {
		bytes = l.cached + l.index.memory()
	}
	l.deps.Memory.Add(int64(bytes - l.charged))
	l.charged = bytes
}

// review frees the chunks that nobody uses, and reports whether the log has ended.
func (l *ledLog) review(idle bool) (ended bool) {
	_, _, err := l.partition.Bounds()
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.chunks) > 0 && l.chunks[0].stale {
		l.drop(0)
	}
	for _, c := range l.chunks {
		c.stale = true
	}
	l.ended = idle || err != nil
	l.charge()
	return l.ended
}
