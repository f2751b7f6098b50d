package queueing

import (
	"encoding/hex"
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/callsite"
)

const (
	// fifoBatchBytes ends a batch for a FIFO queue, unless its first message alone is larger.
	fifoBatchBytes = 1 << 20
)

var errBehindFailure = replica.Explain(forward.ErrUnavailable, "an earlier message could not be stored")

// outgoing is the messages of one call for one partition.
type outgoing struct {
	records []batch.Record
	results []*Sent
}

func (c *Client) recordOf(q *topicconfig.Queue, m *Message) batch.Record {
	r := batch.Record{Key: m.Key, Value: m.Body, Headers: slices.Clip(m.Headers)}
	delay := delayOf(q)
	if m.Delay != nil {
		delay = atLeastMs(*m.Delay)
	}
	if delay > 0 && !q.FIFO {
		r.Headers = append(r.Headers, newNumberHeader(headerDelay, delay))
	}
	if m.Immediate && c.Has(ImmediateMessages) {
		r.Headers = append(r.Headers, newNumberHeader(headerTTL, 0))
	} else if m.TTL > 0 {
		r.Headers = append(r.Headers, newNumberHeader(headerTTL, min(m.TTL, ttlMax).Milliseconds()))
	}
	if q.FIFO {
		id := []byte(m.DedupID)
		if len(id) == 0 { // retries between brokers depend on it
			id = hex.AppendEncode(nil, c.Member.NewID())
		}
		r.Headers = append(r.Headers, batch.Header{Key: headerDedup, Value: id})
	}
	return r
}

func (c *Client) sendTo(sc *host.Scope, site callsite.Site, to forward.Partition, fifo bool, out *outgoing) {
	if fifo {
		c.sendFIFO(sc, to, out)
	} else {
		for i, p := range c.Forwarder.PublishAndWait(sc, site, to, out.records...) {
			out.results[i].Offset, out.results[i].Err = p.Offset, translate(p.Err)
		}
	}
	c.countSent(to, out)
}

// countSent gives the stored messages their ids.
func (c *Client) countSent(to forward.Partition, out *outgoing) {
	for _, sent := range out.results {
		if sent.Err == nil {
			sent.ID = idAt(to, sent.Offset)
			c.Counters.Sent.Add(1)
		}
	}
}

// sendFIFO stops at the first failure, so that no message overtakes one that its client will send again.
func (c *Client) sendFIFO(sc *host.Scope, to forward.Partition, out *outgoing) {
	for records, results := out.records, out.results; len(records) > 0; {
		n := 1
		for size := sizeOf(&records[0]); n < len(records) && size+sizeOf(&records[n]) <= fifoBatchBytes; n++ {
			size += sizeOf(&records[n])
		}
		got, err := callLeader(sc, c, rpcTarget{Topic: to.Topic}, rpcSendFIFO{Records: records[:n]}, to.Index)
		if errors.Is(err, ErrLimit) { // it ends by itself, so clients should retry
			err = replica.Explain(forward.ErrUnavailable, err.Error())
		}
		if err == nil && len(got.Sent) != n {
			err = replica.Explain(replica.ErrUnknownOutcome, errMalformed.Error())
		}
		for i, sent := range results[:n] {
			sent.Err = err
			if err == nil {
				sent.Offset, sent.Duplicate = got.Sent[i].Offset, got.Sent[i].Duplicate
			}
		}
		if err != nil {
			return
		}
		records, results = records[n:], results[n:]
	}
}
