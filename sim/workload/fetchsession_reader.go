package workload

import (
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/internal/faultlog"
)

const (
	absentTopic = "absent" // never created
	farEpoch    = 1 << 20  // no session or leader gets this far
)

var absentTopicID = [16]byte{15: 1}

// sessionReader is a consumer with one fetch session.
type sessionReader struct {
	client    *Client
	anchor    int32              // the partition whose leader it fetches from
	wanted    []sessionPartition // in the order in which they were added
	elsewhere []int32            // partitions that the last response placed at another broker

	id, epoch int32              // of the next request; epoch 0 starts a session
	sent      []sessionPartition // what the session holds
	conn      host.Conn          // of the session's last response
	beganAt   host.Time          // the session
}

// sessionPartition is what a session holds for a partition.
type sessionPartition struct {
	check.Partition
	offset      int64
	maxBytes    int32
	futureEpoch bool // it names a leader epoch that does not exist
}

func findPartition(list []sessionPartition, p check.Partition) int {
	return slices.IndexFunc(list, func(x sessionPartition) bool { return x.Partition == p })
}

// fetch sends what has changed since the last request, and reports whether the broker served it.
func (s *sessionReader) fetch(a *actor, sc *host.Scope, maxBytes int32, wait host.Time) bool {
	if s.epoch == 0 {
		s.sent, s.beganAt = nil, a.c.w.Now()
	}
	req := s.request(s.epoch, s.client.ByID)
	req.MaxBytes, req.MaxWaitMillis = maxBytes, int32(wait.Sub(0).Milliseconds())
	f := check.SessionFetch{Full: s.epoch == 0, MaxBytes: int(maxBytes)}
	for i := range s.wanted {
		w := &s.wanted[i]
		if w.Topic == topicName {
			w.offset = a.positions[w.Index]
		}
		if !slices.Contains(s.sent, *w) {
			addToFetch(req, a.c.sessionTopicID(w.Topic), w)
		}
		f.Wanted = append(f.Wanted, check.SessionWanted{Partition: w.Partition, MaxBytes: int(w.maxBytes),
			Fails: w.futureEpoch || w.Topic == absentTopic})
	}
	for _, p := range s.sent {
		if findPartition(s.wanted, p.Partition) < 0 {
			req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{
				Topic: p.Topic, TopicID: a.c.sessionTopicID(p.Topic), Partitions: []int32{p.Index}})
		}
	}
	resp := s.send(a, sc, req, &f)
	if resp == nil || resp.ErrorCode != 0 {
		s.epoch = 0
		return false
	}
	if !f.Full && resp.SessionID != s.id {
		a.c.fail(oracleAnswer, "client %d fetched in session %d, and the response has %d", a.id, s.id, resp.SessionID)
	}
	s.id, s.sent, s.conn, s.elsewhere = resp.SessionID, slices.Clone(s.wanted), a.wire.line.conn, nil
	if s.id != 0 { // a broker may decline to start a session
		s.epoch++
	}
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			s.consume(a, sc, f.Call, resp.Topics[i].Topic, &resp.Topics[i].Partitions[j])
		}
	}
	return true
}

func (s *sessionReader) consume(
	a *actor, sc *host.Scope, call int64, topic string, part *kmsg.FetchResponseTopicPartition,
) {
	p := check.Partition{Topic: topic, Index: part.Partition}
	i := findPartition(s.wanted, p)
	if i < 0 || topic != topicName || s.wanted[i].futureEpoch {
		return // the checker of sessions judges these
	}
	if part.ErrorCode == codeNotLeader {
		s.elsewhere = append(s.elsewhere, p.Index)
	}
	a.consume(sc, check.Op{Kind: check.Fetch, Client: a.id, Call: call, Partition: p, Session: a.session[p.Index] + 1,
		Offset: s.wanted[i].offset}, part)
	if len(part.RecordBatches) > 0 && a.positions[p.Index] == s.wanted[i].offset {
		a.c.fail(oracleAnswer, "client %d fetched %s at offset %d, and got only earlier records", a.id, p,
			s.wanted[i].offset)
	}
}

// misuse sends a request that must be refused and must leave the session as it is.
func (s *sessionReader) misuse(a *actor, sc *host.Scope, rng *rand.Rand) {
	req, why := s.request(s.epoch+farEpoch, s.client.ByID), "a future epoch"
	switch n := rng.IntN(4); {
	case n == 0:
		req, why = s.request(s.epoch, !s.client.ByID), "the other way of naming topics"
	case n > 1 && s.epoch > 1: // as a client does that has lost the response
		req, why = s.request(s.epoch-1, s.client.ByID), "a used epoch"
	}
	req.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{
		{Topic: topicName, TopicID: a.c.topicID, Partitions: []int32{s.anchor}},
	}
	s.send(a, sc, req, &check.SessionFetch{Invalid: why})
}

// close ends the session, and then tries to use it.
func (s *sessionReader) close(a *actor, sc *host.Scope) {
	next := s.request(s.epoch, s.client.ByID)
	s.epoch = 0
	if s.exchange(a, sc, s.request(-1, s.client.ByID)) != nil && a.wire.line.conn == s.conn {
		s.send(a, sc, next, &check.SessionFetch{Invalid: "a closed session"})
	}
}

func (s *sessionReader) request(epoch int32, byID bool) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version = 9 + int16(epoch&3) // from 9 on with leader epochs, from 13 on with topic ids
	if byID {
		req.Version += 4
	}
	req.SessionID, req.SessionEpoch, req.MinBytes = s.id, epoch, 1
	return req
}

func addToFetch(req *kmsg.FetchRequest, id [16]byte, w *sessionPartition) {
	if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != w.Topic {
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: w.Topic, TopicID: id})
	}
	p, t := kmsg.NewFetchRequestTopicPartition(), &req.Topics[len(req.Topics)-1]
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = w.Index, w.offset, w.maxBytes
	if w.futureEpoch {
		p.CurrentLeaderEpoch = farEpoch
	}
	t.Partitions = append(t.Partitions, p)
}

func (c *Crowd) sessionTopicID(name string) [16]byte {
	if name == absentTopic {
		return absentTopicID
	}
	return c.topicID
}

// exchange sends req to the leader of the anchor. It returns nil without a response.
func (s *sessionReader) exchange(a *actor, sc *host.Scope, req *kmsg.FetchRequest) *kmsg.FetchResponse {
	to := destination{partition: check.Partition{Topic: topicName, Index: s.anchor}}
	resp, _ := callAt(a, sc, to, req, func(r *kmsg.FetchResponse) int16 { return r.ErrorCode }, 0)
	return resp
}

// send adds the request and its response to the history. It gives the response's topics their names.
func (s *sessionReader) send(
	a *actor, sc *host.Scope, req *kmsg.FetchRequest, f *check.SessionFetch,
) *kmsg.FetchResponse {
	f.Client, f.Call = a.id, a.now()
	resp := s.exchange(a, sc, req)
	if resp == nil {
		return nil
	}
	f.Code, f.SameBroker = resp.ErrorCode, a.wire.line.conn == s.conn
	if a.wire.line.entry() != "" { // a tunnel raises the limit of each partition, and keeps that of the request
		for i := range f.Wanted {
			f.Wanted[i].MaxBytes = tunnelPartitionBytes
		}
	}
	f.Repeated = a.c.faultLog.Has(faultlog.Repeat, a.c.runningMachine(), s.beganAt)
	for i := range resp.Topics {
		t := &resp.Topics[i]
		switch t.TopicID {
		case a.c.topicID:
			t.Topic = topicName
		case absentTopicID:
			t.Topic = absentTopic
		}
		for j := range t.Partitions {
			p := &t.Partitions[j]
			f.Results = append(f.Results, check.SessionResult{
				Partition: check.Partition{Topic: t.Topic, Index: p.Partition}, Code: p.ErrorCode,
				Marks: check.Watermarks{High: p.HighWatermark, LastStable: p.LastStableOffset, LogStart: p.LogStartOffset},
				Bytes: len(p.RecordBatches), Batches: countBatches(p.RecordBatches),
			})
		}
	}
	h := a.c.history.Features.Sessions
	f.Return = a.now()
	h.Fetches = append(h.Fetches, *f)
	return resp
}

func countBatches(data []byte) (n int) {
	for ; len(data) > 0; n++ {
		b, err := batch.Parse(data)
		if err != nil {
			break // actor.consume reports it
		}
		data = data[b.Size():]
	}
	return n
}
