package kafka

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/kafka/failoverhint"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/transfer"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/stream"
)

// Fetch (key 1), v4–18.
//
// Behavior: whole batches from the one that holds the fetch offset on, up to the high watermark; at least one batch in
// the answer even when it is larger than the limits (KIP-74). It long-polls until min_bytes are available, max_wait has
// passed, a partition has an error, or a request other than a Fetch arrives behind it on the connection. An incremental
// request (KIP-227) is expanded to all partitions of its session, and its response omits those that are unchanged. An
// offset below the log start offset or above the high watermark is OFFSET_OUT_OF_RANGE; at the high watermark the
// answer is empty. The answer is also empty while the records are still being loaded into memory. If only lost offsets
// follow the fetch offset, the answer is a batch without records that moves the consumer past them.
//
// With read_committed the answer ends at the last stable offset and lists the aborted transactions that overlap it
// (rule 67).
//
// Version notes: v5 log start offset; v6 KAFKA_STORAGE_ERROR; v7 sessions; v9 current leader epoch (error codes 74 and
// 75); v12 flexible; v13 topic ids; v15 replica state; v16 the current leader and its endpoint (KIP-951).
//
// A fetch is prefix-consistent, not linearizable: it shows a prefix of the log that only grows.

const (
	fetchWaitMax  = 5 * time.Minute
	fetchBytesMax = 1 << 30 // the highest fetch.max.bytes
	readCommitted = 1
)

// fetchCall is one Fetch request in progress. It builds the response in passes: each pass reads all requested
// partitions, and a long poll discards the result and makes another pass when a partition changes.
//
// A response normally points at records where they lie: in slabs (the WAL's buffers, which hold the newest records and
// which appends need too), or in the memory for cold reads (records loaded because no slab has them). A slow client
// would pin that memory, so when responses hold too much of it, the records are copied instead. Copies count against
// the server's copyMemory. When that is full, a copy is cut to copiedBytesLeast. A single larger batch cannot be cut,
// and takes outbound memory, the broker's budget for responses that are being sent, for which the fetch may have to
// wait.
type fetchCall struct {
	srv      *Server
	c        *call
	req      *kmsg.FetchRequest
	topics   []fetchedTopic
	reads    []*stream.Read // the reads that the response points into; held until release
	records  [][]byte       // of all partitions, in the order of the answer
	lent     [][]byte       // pooled buffers that records were copied to; release returns them
	copied   int64          // bytes of copies that count against srv.copies
	outbound *transfer.Hold // the connection's outbound memory; nil until admitBatch needs it
	wanted   int            // size of a batch that this pass left out for lack of outbound memory, or 0
	bytes    int            // of records in the response
	asked    int            // the number of requested partitions
	fetch    replica.Fetch
	crowded  bool // responses hold too many slabs, so this pass copies all that it reads
	cut      bool // a read was cut for lack of memory; once the response has records, the pass adds no more
	failed   bool // a partition has an error other than ErrMoving, so the response is sent at once
	version  int16

	available int             // bytes that count towards min_bytes
	served    servedPartition // the last partition that gave records before skipped was set
	skipped   bool            // a partition had records, but the response had no room for them
}

func handleFetch(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.FetchRequest)
	use, code := s.fetchSessions.begin(req, c.principal(), c.identity.Namespace)
	if code != codeNone {
		return sessionError(c, code, 0), nil
	}
	if use.session != nil {
		if !s.fetchSessions.enter(use.session) {
			return sessionError(c, codeFetchSessionIDNotFound, 0), nil
		}
		defer s.fetchSessions.leave(use.session)
	}
	if overFetchQuota(c) {
		return throttledFetch(c, use), nil
	}
	if err := c.conn.awaitPace(sc); err != nil {
		return reply{}, err
	}
	c.refusesPartition = len(req.Topics) > 0 && c.conn.hints.take(failoverhint.FetchRequest) != failoverhint.None
	f := &fetchCall{srv: s, c: c, req: req, version: c.version}
	f.fetch.OneShot, f.fetch.Pace = req.MaxWaitMillis <= 0, &c.conn.pace
	until := c.received.Add(min(time.Duration(req.MaxWaitMillis)*time.Millisecond, fetchWaitMax))
	if c.conn.consumer == nil {
		c.conn.consumer = s.Partitions.NewConsumer(c.conn.sc, c.conn.wake)
	}
	err := c.conn.consumer.Poll(sc, &f.fetch, f, replica.Wait{Since: c.received, Until: until})
	if errors.Is(err, replica.ErrNotLeader) {
		f.disown()
	} else if err != nil {
		f.release()
		return reply{}, err
	}
	if f.bytes > 0 && overFetchQuota(c) { // other connections have used up the quota during the long poll
		f.release()
		return throttledFetch(c, use), nil
	}
	var sessionID int32
	if use.session != nil {
		var ok bool
		sessionID = use.session.slot.id
		if f.topics, ok = use.session.respond(use.epoch, f.topics); !ok {
			f.release()
			return sessionError(c, codeInvalidFetchSessionEpoch, sessionID), nil
		}
	}
	s.counters.FetchBytes.Add(int64(f.bytes))
	if f.bytes == 0 {
		s.counters.FetchEmpty.Add(1)
	} else {
		c.conn.served = f.served
		c.hasRecords = true
	}
	topics := visibleFetched(c.namespace, f.topics)
	r := reply{bufs: encodeFetch(nil, c.version, c.correlation, sessionID, topics, f.leaders())}
	if len(f.reads)+len(f.lent) > 0 || f.copied > 0 || f.outbound != nil {
		r.release = f.release
	}
	return r, nil
}

func sessionError(c *call, code Code, sessionID int32) reply {
	return encode(c, &kmsg.FetchResponse{Version: c.version, ErrorCode: int16(code), SessionID: sessionID})
}

func countPartitions(req *kmsg.FetchRequest) (n int) {
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	return n
}

// leaders gives each partition that failed because of its leader or leader epoch a hint at the current leader
// (KIP-951). It returns those leaders' endpoints.
func (f *fetchCall) leaders() []session.Endpoint {
	// Earlier versions have a field for the leader, but none for its address. A client that has not heard of that broker
	// yet could not reach it, and kafka-python's consumer dies.
	if f.version < fetchEndpoints {
		return nil
	}
	var hints []*hint
	for i := range f.topics {
		t := &f.topics[i]
		for j := range t.parts {
			p := &t.parts[j]
			if p.code != codeNotLeaderOrFollower && p.code != codeFencedLeaderEpoch {
				continue
			}
			found, _ := f.srv.find(t.name, t.id, f.version >= fetchTopicID)
			p.hint = f.srv.hintFor(found, p.partition, p.code)
			hints = append(hints, &p.hint)
		}
	}
	endpoints := f.srv.endpoints(f.c, hints)
	if keepsOtherAddresses(f.srv, f.c) {
		return nil
	}
	return endpoints
}

// disown replaces the gathered results with NOT_LEADER_OR_FOLLOWER. This broker may have been fenced, so other brokers
// may lead the partitions by now and have higher watermarks. A client that got a stale watermark and no records would
// never look for the new leader, and one that got a false OFFSET_OUT_OF_RANGE would reset its position.
func (f *fetchCall) disown() {
	f.release()
	f.bytes = 0
	for i := range f.topics {
		for j := range f.topics[i].parts {
			p := &f.topics[i].parts[j]
			if p.code == codeNone || p.code == codeOffsetOutOfRange {
				*p = fetchedPart{
					partition: p.partition, code: codeNotLeaderOrFollower, highWatermark: -1, lastStable: -1, logStart: -1,
				}
			}
		}
	}
}

// Pass implements replica.Poller.
func (f *fetchCall) Pass(sc *host.Scope) (replica.Progress, error) {
	err := f.gather(sc)
	// If the response is empty only because a batch found no outbound memory, wait for that memory and read again.
	for err == nil && f.wanted > 0 && f.bytes == 0 {
		if f.outbound.Resize(sc, f.srv.h.Now().Add(copyWaitMax), f.wanted, f.wanted) != nil {
			return replica.Progress{Final: true}, sc.Err() // the client fetches again
		}
		err = f.gather(sc)
	}
	if f.bytes == 0 {
		f.outbound.Release()
	}
	minBytes := int(f.req.MinBytes)
	if f.req.MaxBytes > 0 {
		minBytes = min(minBytes, f.maxBytes())
	}
	// Respond at once if a partition has failed, if the request names no partition (which is how a client closes its
	// session), or if the response holds outbound memory, which a long poll must not keep while others wait for it.
	final := f.failed || f.asked == 0 || f.outbound.Bytes() > 0
	return replica.Progress{Bytes: f.bytes, Final: final, Enough: f.available >= minBytes}, err
}

// Discard implements replica.Poller.
func (f *fetchCall) Discard() { f.release() }

// Interrupted implements replica.Poller.
func (f *fetchCall) Interrupted() bool {
	return f.c.conn.interrupts(f.c.received) || f.c.conn.hints.awaitsFetch()
}

// WakeWith implements replica.Poller.
func (f *fetchCall) WakeWith(p host.Parker) {
	f.c.conn.setWaiting(p)
	if p == nil && f.bytes == 0 && f.c.conn.behind() {
		probe.Hit(probe.BrokerFetchParkedBehind)
	}
}

// release frees the reads, buffers and memory that the response holds. It may be called repeatedly.
func (f *fetchCall) release() {
	for _, r := range f.reads {
		r.Release()
	}
	for _, p := range f.lent {
		f.srv.buffers.put(p)
	}
	f.srv.copies.giveBack(f.copied)
	f.copied = 0
	f.outbound.Release()
	clear(f.reads)
	clear(f.records)
	f.reads, f.lent, f.records = f.reads[:0], nil, f.records[:0]
}

// reserve sets f.asked and returns a result for each requested partition. It sizes the call's slices in advance, so
// that a partition costs no allocation.
func (f *fetchCall) reserve() []fetchedPart {
	n := countPartitions(f.req)
	if f.asked = n; f.topics == nil {
		f.topics = make([]fetchedTopic, 0, len(f.req.Topics))
		f.reads = make([]*stream.Read, 0, n)
		f.records = make([][]byte, 0, n+n/4+8)
	}
	return make([]fetchedPart, n)
}

const (
	// copiedBytesMax bounds an answer that is copied because answers hold too many slabs.
	copiedBytesMax = 1 << 20
	// copiedBytesLeast is the size to which a read is cut when copyMemory is full. The first batch is never cut.
	copiedBytesLeast = 16 << 10
	// copyWaitMax is how long a fetch waits for outbound memory for a batch above copiedBytesLeast. Clients time out after
	// 30 s.
	copyWaitMax = 5 * time.Second
)

// crowded reports whether responses that clients have not read yet hold so many slabs that appends may soon find none.
// The limit is a quarter of the slabs, not counting those whose memory is lent to client state.
func (s *Server) crowded() bool {
	borrowed := int(s.counters.ClientMemoryBorrowed.Load() / int64(s.cfg.Slabs.SlabBytes()))
	return s.cfg.Slabs.Held(wal.HolderAnswer) > (s.cfg.Slabs.Slabs()-borrowed)/4
}

// take puts a read into the response and takes over releasing it. The response points into the read, except in three
// cases, which copy the records. In the order of the code: responses hold too much of the memory for cold reads, and
// only the read's beginning is copied; responses hold too many slabs; or the read consists of many small pieces. If the
// copy finds no memory (f.wanted is set), the partition gets no records.
func (f *fetchCall) take(read *stream.Read, out *fetchedPart) {
	from, kept := len(f.records), false
	if !f.crowded && !read.Keep() {
		probe.Hit(probe.BrokerFetchCut)
		f.cut = true
		read.Cut(copiedBytesMax)
		f.records = append(f.records, f.copy(read))
	} else if f.crowded {
		f.records = append(f.records, f.copy(read))
	} else if f.records = read.Buffers(f.records); shredded(f.records[from:], read.Bytes) && f.mayCopy(read) {
		p := f.srv.buffers.get(read.Bytes)
		f.lent = append(f.lent, p)
		f.records = append(f.records[:from], copyChunks(p[:0], read))
	} else {
		f.reads = append(f.reads, read)
		kept = true
	}
	if f.wanted > 0 {
		f.records = f.records[:from]
		read.Release()
		return
	}
	f.fetch.Took(read)
	if out.size = read.Bytes; !kept {
		read.Release()
	}
	out.records = f.records[from:len(f.records):len(f.records)]
}

// copy returns a copy of the read's bytes. If copyMemory is full, it first cuts the read to copiedBytesLeast. If one
// larger batch remains and outbound memory has no room for it, copy sets f.wanted and returns nil.
func (f *fetchCall) copy(read *stream.Read) []byte {
	if !f.mayCopy(read) {
		probe.Hit(probe.BrokerFetchCopiesFull)
		f.cut = true
		read.Cut(copiedBytesLeast)
		if read.Bytes > copiedBytesLeast && !f.admitBatch(read.Bytes) {
			f.wanted = read.Bytes
			return nil
		}
	}
	return copyChunks(make([]byte, 0, read.Bytes), read)
}

// admitBatch takes outbound memory for the copy of a batch that cannot be cut, of which a response has at most one.
// It does not wait, because the read holds a slab or memory for cold reads.
func (f *fetchCall) admitBatch(bytes int) bool {
	f.outbound = f.c.copyHold()
	return f.outbound.TryResize(bytes)
}

// copyHold returns the connection's reservation of outbound memory, which it creates on first use.
func (c *call) copyHold() *transfer.Hold {
	conn := c.conn
	if conn.copied == nil {
		conn.receiver = conn.client.NewPeer(conn.patience())
		conn.copied = conn.client.ResponseHold(c.identity, conn.receiver)
	}
	return conn.copied
}

// mayCopy charges a copy of the read to the server's copyMemory, and reports whether there was room.
func (f *fetchCall) mayCopy(read *stream.Read) bool {
	ok := f.srv.copies.take(int64(read.Bytes))
	if ok {
		f.copied += int64(read.Bytes)
	}
	return ok
}

// copyMemory limits the bytes of copied records in all Fetch and ShareFetch responses together. Nobody waits for it: a
// fetch that finds it full copies less.
type copyMemory struct {
	most int64
	held atomic.Int64
}

func (m *copyMemory) take(n int64) bool {
	if m.held.Add(n) <= m.most {
		return true
	}
	m.held.Add(-n)
	return false
}

func (m *copyMemory) giveBack(n int64) { m.held.Add(-n) }

// AnswerMemory is what answers to Fetch hold until their clients have taken them.
type AnswerMemory struct {
	Copied, CopiedMost int64 // bytes that are counted, and the most that may be
	Slabs              int
}

// AnswerMemory returns what answers to Fetch hold now.
func (s *Server) AnswerMemory() AnswerMemory {
	return AnswerMemory{s.copies.held.Load(), s.copies.most, s.cfg.Slabs.Held(wal.HolderAnswer)}
}

func copyChunks(dst []byte, read *stream.Read) []byte {
	for _, ch := range read.Chunks {
		dst = append(dst, ch.Data...)
	}
	return dst
}

// shredded reports whether bufs, of so many bytes, are many and so short that copying them is cheaper than
// naming each to the kernel.
func shredded(bufs [][]byte, bytes int) bool {
	const many, short = 16, 1 << 10
	return len(bufs) > many && bytes/len(bufs) < short
}
