package fsck

import (
	"cmp"
	"fmt"
	"slices"
	"uuid"

	"github.com/weirmq/weir/controller/metadata"
)

// checker is one Check at work.
type checker struct {
	nodes   []*member
	wal     Image                        // of one node
	volumes func(volume uuid.UUID) Image // of a cluster; nil for one node
	bucket  Bucket
	o       Options
	report  *Report
	cache   *Cache

	state   *metadata.State // nil if there is none, or none that can be believed
	keys    map[string]int64
	listed  bool
	forest  forest
	streams map[uint64]*streamCheck
	order   []*streamCheck // by id
	objects map[metadata.ObjectID]*object
	kept    map[string]*object // what the cache is to hold next
	wals    map[uuid.UUID]bool // could not be read

	walKeys map[uuid.UUID][]uint64 // sequences of the objects under wal/
	waiting []string               // keys of those that are to be deleted
	unended []string               // WALs that were recovered, and have no tombstone

	walStores  map[uuid.UUID]Bucket // by the id in their markers
	unverified []unverifiedWAL

	zonal map[uuid.UUID]*zonalStore // see zonalStores
}

func newChecker(bucket Bucket, o Options) *checker {
	c := &checker{
		bucket: bucket, o: o, cache: o.Cache, report: &Report{}, keys: map[string]int64{},
		streams: map[uint64]*streamCheck{}, objects: map[metadata.ObjectID]*object{}, kept: map[string]*object{},
		wals: map[uuid.UUID]bool{}, walKeys: map[uuid.UUID][]uint64{}, walStores: map[uuid.UUID]Bucket{},
	}
	if c.cache == nil {
		c.cache = &Cache{}
	}
	return c
}

func (c *checker) find(f Finding) { c.report.Findings = append(c.report.Findings, f) }
func (c *checker) note(f Finding) { c.report.Notes = append(c.report.Notes, f) }

// run looks at everything, in an order in which each part may rely on those before.
func (c *checker) run() {
	if c.o.Diskless {
		c.list()
		c.state = c.loadJournal()
	} else {
		c.state = c.loadMeta()
		for _, m := range c.nodes {
			c.checkIdentity(m)
		}
		c.list()
	}
	if c.state == nil {
		c.withoutMeta()
		return
	}
	c.checkAll()
}

// checkAll holds everything against the metadata.
func (c *checker) checkAll() {
	c.loadWALStores()
	c.loadForest()
	c.gather()
	for _, w := range c.state.WALs() {
		c.checkWAL(&w)
	}
	c.checkObjects()
	for _, s := range c.order {
		c.checkStream(s)
	}
	c.reportUnverified()
	c.checkKeys()
	c.checkBackup()
	checkAccessKeys(c)
	checkTenants(c)
	checkTopology(c)
	checkQueues(c)
	c.cache.objects = c.kept
}

// withoutMeta checks what can be checked by itself.
func (c *checker) withoutMeta() {
	c.rawRings()
	what := "there is no metadata"
	if !c.report.OK() {
		what = "without metadata"
	}
	c.note(Finding{Kind: Pending, Where: volumeMeta,
		What: fmt.Sprintf("%s: WALs and objects were not cross-checked", what)})
}

// list lists the bucket.
func (c *checker) list() {
	if c.bucket == nil {
		return
	}
	list, err := c.bucket.List()
	if err != nil {
		c.find(Finding{Kind: Unreadable, Where: "bucket", What: "it cannot be listed: " + err.Error(),
			Do: "fix access to the bucket"})
		return
	}
	c.listed = true
	for _, x := range list {
		c.keys[x.Key] = x.Size
		if id, sequence, ok := parseWALKey(x.Key); ok {
			c.walKeys[id] = append(c.walKeys[id], sequence)
		}
	}
	c.report.Counts.Keys = len(list)
}

// streamCheck is what is known of one stream while it is checked.
type streamCheck struct {
	meta     metadata.Stream
	topic    string
	internal bool
	decoder  *logDecoder // of an internal topic
	deleting bool
	halves   bool // its records are half messages
	ranges   []rangeCheck
	out      Stream
	tracker  *tracker
	expired  int64 // the highest partState.expired
	repeats  []repeat

	importedBelow int64 // every batch below this offset was written by an import
}

// repeat is a batch that may not follow its producer's earlier ones, unless the producer has expired in between.
type repeat struct {
	Finding
	after int64 // the producer's last offset before it

	idleSince int64 // the timestamp there
	mayExpire bool  // the producer had no open transaction
}

// rangeCheck is one range with what the WAL holds of it.
type rangeCheck struct {
	metadata.Range
	state   *entry  // its first record, if it is still in the ring
	entries []entry // in the order of the ring
	scanned bool    // its WAL was read
	damaged bool    // a part of its WAL is spoilt
	covers  []metadata.Coverage
	partial partial // the split entry whose fragments were seen last
}

// gather collects every stream of the metadata.
func (c *checker) gather() {
	for _, t := range c.state.StoredTopics() {
		for p, id := range t.Streams {
			st, ok := c.state.Stream(id)
			if !ok || st.Topic != t.ID || st.Partition != int32(p) {
				c.find(Finding{Kind: State, Where: "topic " + t.Name, Do: doBug,
					What: fmt.Sprintf("its partition %d is stream %d, which is missing or belongs to another partition", p, id)})
				continue
			}
			s := &streamCheck{meta: st, topic: t.Name, decoder: decoderOf(&t), deleting: t.Deleting && !t.Keep}
			if t.Deleted { // another topic may have its name
				s.topic = fmt.Sprintf("%s (deleted, id %s)", t.Name, metadata.KafkaID(t.ID))
			}
			s.internal = s.decoder != nil
			s.halves = holdsHalves(&t)
			s.out = Stream{ID: id, Topic: s.topic, Partition: int32(p), Internal: s.internal, LogStart: st.LogStart,
				Ranges: len(st.Ranges)}
			for _, r := range st.Ranges {
				r.Checkpoint = c.forest.checkpointObject(id, &r, r.Checkpoint)
				s.ranges = append(s.ranges, rangeCheck{Range: r})
			}
			c.streams[id] = s
			c.order = append(c.order, s)
		}
	}
	slices.SortFunc(c.order, func(a, b *streamCheck) int { return cmp.Compare(a.meta.ID, b.meta.ID) })
}

// byEpoch returns the range of a leader epoch, nil if there is none.
func (s *streamCheck) byEpoch(epoch int32) *rangeCheck {
	for i := range s.ranges {
		if r := &s.ranges[i]; r.LeaderEpoch <= epoch && epoch <= r.LeaderEpoch+r.Folded {
			return r
		}
	}
	return nil
}

func (s *streamCheck) name() string {
	return fmt.Sprintf("topic %s partition %d", s.topic, s.meta.Partition)
}

func (s *streamCheck) span(from, to int64) *Span {
	return &Span{Stream: s.meta.ID, Topic: s.topic, Partition: s.meta.Partition, From: from, To: to}
}
