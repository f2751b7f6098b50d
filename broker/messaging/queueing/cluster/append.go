package cluster

import (
	"encoding/hex"
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
)

// fifoBatchBytes ends a batch for a FIFO queue, unless its first message alone is larger.
const fifoBatchBytes = 1 << 20

// ErrBehindFailure is the outcome of a message that was not tried, because an earlier one failed.
var ErrBehindFailure = replica.Explain(forward.ErrUnavailable, "an earlier message could not be stored")

// Outgoing is the messages of one call for one partition.
type Outgoing struct {
	Records []batch.Record
	Results []*queuedef.Sent // where the outcome of each record goes
}

// RecordOf returns the record that stores a message in a queue with the settings q.
func (c *Client) RecordOf(q *topicconfig.Queue, m *queuedef.Message) batch.Record {
	r := batch.Record{Key: m.Key, Value: m.Body, Headers: slices.Clip(m.Headers)}
	delay := queuedef.DelayOf(q)
	if m.Delay != nil {
		delay = queuedef.AtLeastMs(*m.Delay)
	}
	if delay > 0 && !q.FIFO {
		r.Headers = append(r.Headers, queuedef.NewNumberHeader(queuedef.HeaderDelay, delay))
	}
	if m.Immediate {
		r.Headers = append(r.Headers, queuedef.NewNumberHeader(queuedef.HeaderTTL, 0))
	} else if m.TTL > 0 {
		ttl := min(m.TTL, queuedef.TTLMax)
		r.Headers = append(r.Headers, queuedef.NewNumberHeader(queuedef.HeaderTTL, ttl.Milliseconds()))
	}
	r.Headers = queuedef.WithPolicyTTL(r.Headers, q)
	if q.FIFO {
		id := []byte(m.DedupID)
		if len(id) == 0 { // without an id, a retry between brokers could store the message twice
			id = hex.AppendEncode(nil, c.Member.NewID())
		}
		r.Headers = append(r.Headers, batch.Header{Key: queuedef.HeaderDedup, Value: id})
	}
	return r
}

// SendTo appends records to a partition, waits for them, and fills in their results. Those for a FIFO queue go through
// its leader's deduplication.
func (c *Client) SendTo(sc *host.Scope, site callsite.Site, to forward.Partition, fifo bool, out *Outgoing) {
	if fifo {
		c.sendFIFO(sc, to, out)
	} else {
		for i, p := range c.Forwarder.PublishAndWait(sc, site, to, out.Records...) {
			out.Results[i].Offset = p.Offset
			out.Results[i].Err = Translate(p.Err)
		}
	}
	c.CountSent(to, out)
}

// CountSent counts the messages that were stored, and gives each its id.
func (c *Client) CountSent(to forward.Partition, out *Outgoing) {
	for _, sent := range out.Results {
		if sent.Err == nil {
			sent.ID = queuedef.IDAt(to, sent.Offset)
			c.Counters.Sent.Add(1)
		}
	}
}

// sendFIFO stops at the first failure, so that no message overtakes one that its client will send again.
func (c *Client) sendFIFO(sc *host.Scope, to forward.Partition, out *Outgoing) {
	for records, results := out.Records, out.Results; len(records) > 0; {
		n := 1
		for size := queuedef.SizeOf(&records[0]); n < len(records) &&
			size+queuedef.SizeOf(&records[n]) <= fifoBatchBytes; n++ {
			size += queuedef.SizeOf(&records[n])
		}
		got, err := Call(sc, c, queuerpc.Target{Topic: to.Topic}, queuerpc.SendFIFO{Records: records[:n]}, to.Index)
		if errors.Is(err, queuedef.ErrLimit) { // the memory for deduplication ids frees itself, so clients should retry
			err = replica.Explain(forward.ErrUnavailable, err.Error())
		}
		if err == nil && len(got.Sent) != n {
			err = replica.Explain(replica.ErrUnknownOutcome, queuerpc.ErrMalformed.Error())
		}
		for i, sent := range results[:n] {
			sent.Err = err
			if err == nil {
				sent.Offset = got.Sent[i].Offset
				sent.Duplicate = got.Sent[i].Duplicate
			}
		}
		if err != nil {
			return
		}
		records = records[n:]
		results = results[n:]
	}
}
