package workload

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

const (
	meteredRecordBytes = 850
	meteredFetchBytes  = 2000 // two batches
	// meteredRequestsMax is enough to use up the burst of the largest quota.
	meteredRequestsMax = 11
	meteredPatience    = 2 * requestTimeout
)

var meteredPartition = check.Partition{Topic: meteredName}

// exceedQuota repeats a request until it is throttled, and then once more without waiting.
func (k *accessClient) exceedQuota() {
	if k.overdue() {
		return
	}
	broker := k.brokerFor(destination{partition: meteredPartition})
	if k.c.lead != nil { // the listing shows the checker how far the broker has caught up
		if c := k.conn(broker, ""); c != nil {
			k.describe(c, check.AccessFilter{AccessKey: check.AccessKey{Table: check.Quotas}})
		}
	}
	if rng := stream(k.c.plan.Seed, "reconnecting client", int32(len(k.history.Metered))); rng.IntN(4) == 0 {
		k.reconnectEachTime(broker, pick(rng, meteredUsers...), pick(rng, meteredClientIDs...), rng.IntN(2) == 0)
		return
	}
	c := k.conn(broker, pick(k.rng, meteredUsers...))
	if c == nil {
		return
	}
	c.wire.id, c.wire.timeout = pick(k.rng, meteredClientIDs...), meteredPatience
	fetch, throttled := k.oneIn(2), false
	for range pick(k.rng, 3, meteredRequestsMax, meteredRequestsMax) {
		var m check.MeteredRequest
		if fetch && k.oneIn(2) {
			m = k.fetchTwice(c)
		} else {
			m = k.meter(c, fetch)()
		}
		if throttled || !m.Answered || k.overdue() || m.Throttle > requestTimeout.Sub(0) {
			break
		}
		throttled = m.Throttle > 0
	}
}

// reconnectEachTime ignores throttle times: it sends each request on a new connection, until two were throttled.
func (k *accessClient) reconnectEachTime(broker, user, clientID string, fetch bool) {
	for sent, throttled := 0, 0; sent < meteredRequestsMax && throttled < 2 && !k.overdue(); sent++ {
		m := k.meterOnce(broker, user, clientID, fetch)
		if !m.Answered {
			return
		}
		if m.Throttle > 0 {
			throttled++
		}
	}
}

// meterOnce connects, sends one Produce or Fetch request and disconnects.
func (k *accessClient) meterOnce(broker, user, clientID string, fetch bool) check.MeteredRequest {
	c := k.dial(broker, saslPort)
	if c == nil {
		return check.MeteredRequest{}
	}
	defer c.wire.drop()
	k.login(c, k.likelyLogin(user))
	if !c.open() {
		return check.MeteredRequest{}
	}
	c.wire.id, c.wire.timeout = clientID, meteredPatience
	return k.meter(c, fetch)()
}

// corkedConn collects what is written to it.
type corkedConn struct {
	host.Conn
	written []byte
}

func (c *corkedConn) Write(p []byte) (int, error) {
	c.written = append(c.written, p...)
	return len(p), nil
}

// fetchTwice sends two fetches in one write, so that the broker has read the second before it throttles the first.
func (k *accessClient) fetchTwice(c *brokerConn) check.MeteredRequest {
	corked := &corkedConn{Conn: c.wire.line.conn}
	c.wire.line.conn = corked
	first, second := k.meter(c, true), k.meter(c, true)
	c.wire.line.conn = corked.Conn
	if _, err := corked.Conn.Write(corked.written); err != nil {
		c.wire.drop()
	}
	first()
	return second()
}

// meter sends one Produce or Fetch request. The function that it returns records its size and throttle time.
func (k *accessClient) meter(c *brokerConn, fetch bool) func() check.MeteredRequest {
	req := k.meteredRequest(fetch)
	m := check.MeteredRequest{
		Connection: c.number, User: c.login.User, ClientID: c.wire.id, Fetch: fetch, ResponseBytes: 2 * meteredFetchBytes,
		RequestBytes: len(appendRequest(nil, req, 0, c.wire.zone.clientID(c.wire.id))),
	}
	receive := k.send(c, req)
	return func() check.MeteredRequest {
		resp, visit := receive()
		m.Visit = visit
		if resp != nil {
			m.ResponseBytes = len(c.wire.head) + int(binary.BigEndian.Uint32(c.wire.head[:]))
			k.measure(&m, req, resp)
		}
		k.history.Metered = append(k.history.Metered, m)
		return m
	}
}

func (k *accessClient) measure(m *check.MeteredRequest, req kmsg.Request, resp kmsg.Response) {
	millis, _ := resp.(kmsg.ThrottleResponse).Throttle()
	m.Answered, m.Throttle = true, time.Duration(millis)*time.Millisecond
	if fetched, ok := resp.(*kmsg.FetchResponse); ok {
		if len(fetched.Topics) == 0 { // it arrived during a throttle
			m.Unserved = true
			return
		}
		const batchLengthEnd = 12 // the length follows the base offset, and counts the bytes after it
		data := fetched.Topics[0].Partitions[0].RecordBatches
		m.BatchBytes = len(data)
		m.SeveralBatches = len(data) > batchLengthEnd && len(data) > batchLengthEnd+int(binary.BigEndian.Uint32(data[8:]))
	}
	code := errorCodeOf(req, resp)
	m.Unserved = !m.Fetch && code == codeTimedOut
	if !k.expect(resp, code, append([]int16{codeUnknownTopicID}, retriableCodes...)...) {
		k.a.wire.guide.lost("")
	}
}

func (k *accessClient) meteredRequest(fetch bool) kmsg.Request {
	p := &probeRequest{accessClient: k, topics: []string{meteredName}}
	if fetch {
		req := p.build(kmsg.Fetch).(*kmsg.FetchRequest)
		req.MaxBytes, req.Topics[0].Partitions[0].PartitionMaxBytes = meteredFetchBytes, meteredFetchBytes
		return req
	}
	req := p.build(kmsg.Produce).(*kmsg.ProduceRequest)
	req.Topics[0].Partitions[0].Records = k.oneRecord(batch.Plain(), make([]byte, meteredRecordBytes))
	return req
}

func (k *accessClient) oneRecord(o batch.Options, value []byte) []byte {
	data, err := batch.Build(o, batch.Record{Timestamp: k.a.h.Wall().UnixMilli(), Value: value})
	if err != nil {
		k.c.w.Fail(err)
	}
	return data
}
