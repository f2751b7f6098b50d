package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/host"
)

// ListOffsets (key 2), v1–11.
//
// Behavior: -1 latest (the high watermark, or the last stable offset for a read_committed client),
// -2 earliest (the log start offset), -3 the record with the largest timestamp (v7+, KIP-734), -4 earliest
// local and -5 latest tiered (KIP-405, KIP-1005), -6 earliest pending upload (KIP-1023): there is one
// tier, so -4 and -6 are the log start offset and -5 is -1 with no timestamp. A timestamp ≥ 0 is answered
// with the first record whose timestamp is not below it, or offset -1 if there is none.
//
// Version notes: v2 isolation level; v4 leader epoch; v6 flexible; v10 timeout.
func handleListOffsets(b *Broker, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.ListOffsetsRequest)
	resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
	var lookups timestampLookups
	for i := range req.Topics {
		rt := &req.Topics[i]
		t, code := b.find(rt.Topic, [16]byte{}, false)
		out := kmsg.NewListOffsetsResponseTopic()
		out.Topic = rt.Topic
		out.Partitions = make([]kmsg.ListOffsetsResponseTopicPartition, len(rt.Partitions))
		for j := range rt.Partitions {
			want := &rt.Partitions[j]
			p := &out.Partitions[j]
			p.Default()
			p.Partition, p.Timestamp, p.Offset, p.LeaderEpoch = want.Partition, -1, -1, -1
			pc := code
			var pt *part
			if pc == codeNone && t.internal && t.has(want.Partition) {
				listEmpty(want, p)
			} else if pc == codeNone {
				if pt, pc = b.awaitPart(sc, t, want.Partition, c.received.Add(arrivalWait)); pc == codeKafkaStorageError {
					pc, pt = t.listRemains(want, p), nil
				}
			}
			if pc == codeNone && pt != nil {
				pc = pt.listOffset(&lookups, c.version, req.IsolationLevel == readCommitted, want, p)
			}
			p.ErrorCode = int16(pc)
		}
		resp.Topics = append(resp.Topics, out)
	}
	if err := lookups.run(b.h, sc); err != nil {
		return reply{}, err
	}
	if all := asksAll(req); all && !b.holdsFence(sc) || !all && !b.vouches() {
		refuseAll(resp)
	}
	return encode(c, resp), nil
}

// listEmpty answers for a partition of an internal topic. Clients ask for the offsets of all topics at once, and one
// that is refused would take the others' from them.
func listEmpty(want *kmsg.ListOffsetsRequestTopicPartition, out *kmsg.ListOffsetsResponseTopicPartition) {
	if ts := want.Timestamp; ts == listLatest || ts == listEarliest || ts == listEarliestLocal {
		out.Offset = 0
	}
}

// asksAll reports whether an answer depends on the newest records: an end does, and that no record is so young. Where
// the log begins needs only the check that Fetch makes.
func asksAll(req *kmsg.ListOffsetsRequest) bool {
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			if ts := req.Topics[i].Partitions[j].Timestamp; ts == listLatest || ts == listMaxTimestamp || ts >= 0 {
				return true
			}
		}
	}
	return false
}

// refuseAll takes back what was answered.
func refuseAll(resp *kmsg.ListOffsetsResponse) {
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			p := &resp.Topics[i].Partitions[j]
			if p.ErrorCode == int16(codeNone) {
				p.ErrorCode, p.Timestamp, p.Offset, p.LeaderEpoch = int16(codeNotLeaderOrFollower), -1, -1, -1
			}
		}
	}
}

// Special timestamps of ListOffsets.
const (
	listLatest         = -1
	listEarliest       = -2
	listMaxTimestamp   = -3
	listEarliestLocal  = -4
	listLatestTiered   = -5
	listEarliestUpload = -6
)

// listOffset answers for one partition, or adds it to lookups if that may need the store.
func (p *part) listOffset(lookups *timestampLookups, version int16, committed bool,
	want *kmsg.ListOffsetsRequestTopicPartition, out *kmsg.ListOffsetsResponseTopicPartition) Code {
	current := int32(-1)
	if version >= 4 {
		current = want.CurrentLeaderEpoch
	}
	p.syncLogStart()
	m, code := p.marks(current, committed)
	if code != codeNone {
		return code
	}
	switch ts := want.Timestamp; {
	case ts == listLatest:
		out.Offset, out.LeaderEpoch = m.end, m.epoch
	case ts == listEarliest, ts == listEarliestLocal && version >= 8, ts == listEarliestUpload && version >= 11:
		out.Offset, out.LeaderEpoch = m.logStart, p.epochAt(m.logStart)
	case ts == listLatestTiered && version >= 9:
		return codeNone
	case ts == listMaxTimestamp && version >= 7, ts >= 0:
		*lookups = append(*lookups, timestampLookup{p, ts, m, out})
	default:
		return codeUnsupportedVersion
	}
	return codeNone
}

// marks are a partition's watermarks at one moment.
type marks struct {
	epoch         int32
	logStart, end int64
	maxTimestamp  int64 // -1 if there is no record
}

// marks checks the client's leader epoch and returns the watermarks.
func (p *part) marks(current int32, committed bool) (marks, Code) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed != codeNone {
		return marks{}, p.closed
	}
	if p.leaving { // somebody else may have appended by now (rule 28)
		return marks{}, codeNotLeaderOrFollower
	}
	if err := p.log.CheckLeaderEpoch(current); err != nil {
		return marks{}, partitionCode(err)
	}
	m := marks{epoch: p.log.LeaderEpoch(), logStart: p.log.LogStart(), end: p.log.FetchEnd(committed), maxTimestamp: -1}
	if ts, _, ok := p.log.MaxTimestamp(); ok {
		m.maxTimestamp = ts
	}
	return m, codeNone
}

func (p *part) epochAt(offset int64) int32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.EpochAt(offset)
}

// timestampUnpackMax bounds what one look-up by timestamp unpacks, in bytes.
const timestampUnpackMax = 64 << 20

// timestampTasks bounds the concurrent lookups of one request.
const timestampTasks = 32

// timestampLookup is a partition of a request that asks by timestamp.
type timestampLookup struct {
	part      *part
	timestamp int64
	marks     marks
	out       *kmsg.ListOffsetsResponseTopicPartition
}

type timestampLookups []timestampLookup

// run fills in the responses, concurrently.
func (l timestampLookups) run(h host.Host, sc *host.Scope) error {
	var decoding host.Mutex
	decoding.Init(h)
	return parallel(h, sc, "broker.timestamp", len(l), timestampTasks, func(sc *host.Scope, i int) error {
		l[i].out.ErrorCode = int16(l[i].find(sc, &decoding))
		return sc.Err()
	})
}

// find finds the first record at or after the timestamp, or that with the largest one for listMaxTimestamp.
func (l *timestampLookup) find(sc *host.Scope, decoding *host.Mutex) Code {
	p, ts, m, out := l.part, l.timestamp, l.marks, l.out
	search := timestampSearch{stream: p.stream, start: m.logStart, end: m.end, decoding: decoding}
	var err error
	if ts == listMaxTimestamp {
		if ts = m.maxTimestamp; ts < 0 && m.logStart > 0 { // the batch that had it may be deleted
			if ts, err = search.largest(sc); err != nil { // an object may have been replaced under the search
				ts, err = search.largest(sc)
			}
		}
	}
	offset := int64(-1)
	if ts >= 0 {
		offset, ts, err = search.firstSince(sc, ts)
	}
	if err != nil {
		p.b.h.Log().Error("timestamp lookup failed", "topic", p.name, "partition", p.index, "error", err)
		return codeKafkaStorageError
	}
	if offset >= 0 {
		out.Offset, out.Timestamp, out.LeaderEpoch = offset, ts, p.epochAt(offset)
	}
	return codeNone
}
