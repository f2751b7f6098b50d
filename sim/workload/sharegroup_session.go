package workload

import (
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
)

// shareSession is a member's share session with one broker, on a connection of its own. It ends at the first request
// without a response. Each session has its own member id, so a delayed request cannot affect a later one.
type shareSession struct {
	*shareConsumer
	member     string
	wire       wireClient
	epoch      int32 // of the next request
	subscribed []int32
	locks      []*shareLock
	lostFetch  int // index in the history, while the session is in shareConsumer.lost
}

// shareLock is a record that the member acquired and has not acknowledged.
type shareLock struct {
	delivery  int   // index in the history
	since     int64 // when the request that took or last renewed it was sent
	abandoned bool
}

// shareLeader is one leader epoch of a share-partition.
type shareLeader struct {
	group     string
	partition int32
	epoch     int32
}

type shareLeaderState struct {
	// storedAt is when an acknowledgement first succeeded. Until then a duplicate of the request that loaded the
	// share-partition may fence it, which ends its locks without a new leader epoch.
	storedAt int64
	// refusedAt is when a broker refused to acknowledge records whose locks from this epoch had time left.
	refusedAt int64
}

func (r *shareRun) leaderState(d *check.ShareDelivery) *shareLeaderState {
	key := shareLeader{d.Group, d.Index, d.LeaderEpoch}
	if r.leaders[key] == nil {
		r.leaders[key] = &shareLeaderState{check.NoReturn, check.NoReturn}
	}
	return r.leaders[key]
}

// lockEnd returns the earliest time at which a lock expires that a request from the given time took or renewed.
func (s *shareSession) lockEnd(call int64) int64 {
	if s.c.fired(fault.ClockDrift) > 0 {
		return call + int64(s.group.lock)/(1e6+sim.MaxDrift)*1e6
	}
	return call + int64(s.group.lock)
}

// end drops the connection, which releases the member's records.
func (s *shareSession) end() {
	s.wire.drop()
	s.open = slices.DeleteFunc(s.open, func(other *shareSession) bool { return other == s })
}

// close ends the session with a request that carries its last acknowledgements.
func (s *shareSession) close(sc *host.Scope, rng *rand.Rand) {
	defer s.end()
	if s.epoch == 0 || !s.send(sc, &shareRequest{closes: true, piggyback: rng.IntN(2) == 0, acks: s.decide(rng)}) {
		return
	}
	resp, err := s.wire.do(sc, s.encode(&shareRequest{}))
	if err == nil && decodeShareResponse(resp).ErrorCode != codeShareNoSession {
		s.c.fail(oracleAnswer, "the share session of %s still exists after it was closed", s.member)
	}
}

// closeLost closes a session whose fetch got no response, and reports whether that fetch can no longer acquire.
func (s *shareSession) closeLost(sc *host.Scope) bool {
	defer s.wire.drop()
	resp, err := s.wire.do(sc, s.encode(&shareRequest{closes: true}))
	if err != nil || !slices.Contains([]int16{0, codeShareNoSession}, decodeShareResponse(resp).ErrorCode) {
		return false
	}
	s.history.LostFetches[s.lostFetch].Until = s.a.now()
	return true
}

// send sends a request once and adds what happened to the history. It reports whether the session accepted it.
func (s *shareSession) send(sc *host.Scope, req *shareRequest) bool {
	call := s.a.now()
	if g := s.record(); g.Began == 0 {
		g.Began = call
	}
	s.wire.timeout = s.a.wire.timeout
	raw, err := s.wire.do(sc, s.encode(req))
	if err != nil {
		if !errors.Is(err, errNotSent) {
			s.addUnanswered(req, call)
		}
		s.a.wire.guide.lost(s.wire.addr)
		s.end()
		return false
	}
	resp := decodeShareResponse(raw)
	want := int16(0)
	if req.wrongEpoch {
		want = codeShareSessionEpoch
	}
	if resp.ErrorCode != want {
		s.c.fail(oracleAnswer, "share session epoch %d of %s got error code %d, expected %d", s.epoch, s.member,
			resp.ErrorCode, want)
	}
	if resp.ErrorCode != 0 {
		s.addAcks(req.acks, call, check.Failed)
		return false
	}
	s.advance(req, call)
	s.receive(req, resp, call)
	return true
}

func (s *shareSession) addUnanswered(req *shareRequest, call int64) {
	s.addAcks(req.acks, call, check.Unknown)
	if req.maxRecords == 0 {
		return
	}
	s.lostFetch = len(s.history.LostFetches)
	s.addLostFetch(call, check.NoReturn)
	if s.epoch > 0 { // otherwise it may open the session after a close
		s.lost = append(s.lost, s)
	}
}

func (s *shareSession) addLostFetch(call, until int64) {
	s.history.LostFetches = append(s.history.LostFetches,
		check.ShareLostFetch{Group: s.record().Name, Call: call, Until: until})
}

func (s *shareSession) addAcks(acks []check.ShareAck, call int64, outcome check.Outcome) {
	for _, a := range acks {
		a.Call, a.Return, a.Outcome = call, s.a.now(), outcome
		s.history.Acks = append(s.history.Acks, a)
	}
}

// advance follows a request that the broker accepted. That shows that the session had kept its locks until then.
func (s *shareSession) advance(req *shareRequest, call int64) {
	s.epoch++
	if req.piggyback { // a ShareFetch subscribes to every partition that it names
		s.subscribed = slices.DeleteFunc(append(s.subscribed, req.named()...),
			func(index int32) bool { return slices.Contains(req.forget, index) })
		slices.Sort(s.subscribed)
		s.subscribed = slices.Compact(s.subscribed)
	}
	for _, l := range s.locks {
		if d := &s.history.Deliveries[l.delivery]; s.leaderState(d).storedAt < d.Call {
			d.HeldUntil = min(s.lockEnd(l.since), call)
		}
	}
}

func (s *shareSession) receive(req *shareRequest, resp *kmsg.ShareFetchResponse, call int64) {
	var answered []int32
	acquired, failed := 0, false
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			answered = append(answered, p.Partition)
			for _, code := range []int16{p.ErrorCode, p.AcknowledgeErrorCode} {
				s.a.succeeded(exchange{resp: resp, code: code, attempts: 1}, codeShareRecordState, codeUnknownTopicID)
				if g := s.a.wire.guide; g != nil {
					g.wrong(jobsPartition(p.Partition), code, -1)
				}
			}
			s.acknowledged(req.acksOf(p.Partition), p.AcknowledgeErrorCode, call)
			acquired += s.acquired(p, req, call)
			failed = failed || p.ErrorCode != 0
		}
	}
	if slices.ContainsFunc(req.named(), func(index int32) bool { return !slices.Contains(answered, index) }) {
		s.c.fail(oracleAnswer, "%s named partitions %v, and the response has %v", s.member, req.named(), answered)
	}
	if (req.exact || req.maxRecords == 0) && acquired > int(req.maxRecords) {
		s.c.fail(oracleAnswer, "%s asked for at most %d records and acquired %d", s.member, req.maxRecords, acquired)
	}
	if got := int64(resp.AcquisitionLockTimeoutMillis); acquired > 0 && got != s.group.lock.Milliseconds() {
		s.c.fail(oracleAnswer, "%s was told that locks last %d ms, expected %v", s.member, got, s.group.lock)
	}
	// A leader that cannot confirm its fence returns the records, but their locks may have expired by then.
	if failed && req.maxRecords > 0 && s.a.now() >= s.lockEnd(call) {
		s.addLostFetch(call, s.a.now())
	}
}

// lockOf returns the member's lock of a record, or nil.
func (s *shareSession) lockOf(p check.Partition, offset int64) *shareLock {
	for _, l := range s.locks {
		if d := &s.history.Deliveries[l.delivery]; d.Partition == p && d.Offset == offset {
			return l
		}
	}
	return nil
}

func (s *shareSession) unlock(l *shareLock) {
	s.locks = slices.DeleteFunc(s.locks, func(other *shareLock) bool { return other == l })
}

// acknowledged handles the outcome of one partition's acknowledgements.
func (s *shareSession) acknowledged(acks []check.ShareAck, code int16, call int64) {
	outcome := check.Unknown
	switch code {
	case 0:
		outcome = check.OK
	case codeShareRecordState:
		outcome = check.Failed
		s.noteRefusal(acks)
	}
	s.addAcks(acks, call, outcome)
	for _, a := range acks {
		if a.Type == check.ShareRenew && code == 0 && s.group.noRenewals {
			s.c.fail(oracleAnswer, "%s renewed a lock, although its group does not allow that", s.member)
		}
		switch l := s.lockOf(a.Partition, a.Offset); {
		case l == nil:
		case a.Type == check.ShareRenew && code == 0:
			l.since = call
		default:
			if state := s.leaderState(&s.history.Deliveries[l.delivery]); code == 0 {
				state.storedAt = min(state.storedAt, s.a.now())
			}
			s.unlock(l)
		}
	}
}

// noteRefusal remembers a refusal that only the end of a leader epoch can explain.
func (s *shareSession) noteRefusal(acks []check.ShareAck) {
	var state *shareLeaderState
	for _, a := range acks {
		l := s.lockOf(a.Partition, a.Offset)
		if l == nil || s.lockEnd(l.since) <= s.a.now() || a.Type == check.ShareRenew && s.group.noRenewals {
			return
		}
		d := &s.history.Deliveries[l.delivery]
		if d.HeldUntil == 0 || state != nil && state != s.leaderState(d) {
			return
		}
		state = s.leaderState(d)
	}
	if state != nil {
		state.refusedAt = min(state.refusedAt, s.a.now())
	}
}

// acquired adds the deliveries of one partition to the history, and returns their number.
func (s *shareSession) acquired(p *kmsg.ShareFetchResponseTopicPartition, req *shareRequest, call int64) int {
	records, err := s.c.batches.readOne(p.Records)
	if err != nil {
		s.c.fail(oracleAnswer, "%s cannot read its records of partition %d: %v", s.member, p.Partition, err)
	}
	first, last := len(s.history.Deliveries), false
	for _, a := range p.AcquiredRecords {
		for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
			d := check.ShareDelivery{Group: s.record().Name, Member: s.member, Partition: jobsPartition(p.Partition),
				Offset: offset, Count: a.DeliveryCount, Call: call, Return: s.a.now(), LeaderEpoch: p.CurrentLeader.LeaderEpoch}
			if i := slices.IndexFunc(records, func(r check.Record) bool { return r.Offset == offset }); i >= 0 {
				d.Value = records[i].Value
			}
			if at := s.leaderState(&d).refusedAt; at < call {
				s.c.fail(oracleAnswer, "%s in leader epoch %d refused the acknowledgement of a member with valid locks at %d",
					d.Partition, d.LeaderEpoch, at)
			}
			s.unlock(s.lockOf(d.Partition, offset))
			s.locks = append(s.locks, &shareLock{delivery: len(s.history.Deliveries), since: call})
			s.history.Deliveries = append(s.history.Deliveries, d)
		}
		last = last || a.DeliveryCount > 2 && a.DeliveryCount == s.record().DeliveryLimit
	}
	n := len(s.history.Deliveries) - first
	switch {
	case n > 0 && !slices.Contains(s.subscribed, p.Partition):
		s.c.fail(oracleAnswer, "%s acquired records of partition %d, which is not in its session", s.member, p.Partition)
	case n > 1 && last:
		s.c.fail(oracleAnswer, "%s acquired a record for its last delivery along with %d others", s.member, n-1)
	case req.exact && n > shareWindow && !slices.ContainsFunc(p.AcquiredRecords, isRedelivery):
		s.c.fail(oracleAnswer, "%s acquired %d records, and at most %d may be in flight", s.member, n, shareWindow)
	}
	return n
}

func isRedelivery(a kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) bool {
	return a.DeliveryCount > 1
}
