package broker

import (
	"errors"
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/stream"
)

// How long a Fetch waits for loads, whatever its max wait. Clients give up 10 s after their max wait, or later.
const (
	// coldWait applies while the response is empty, and coldOnlyWait if every partition is loading as well.
	coldWait     = time.Second
	coldOnlyWait = 5 * time.Second
	// slowConsumerWait applies to a consumer whose loads expire between its requests, even if the response has records.
	slowConsumerWait = 500 * time.Millisecond
	// coldRetry is how often a long poll asks again for records that it did not get.
	coldRetry = time.Second
)

// coldFetch is one Fetch's use of its connection's stream.Reader. A Fetch never reads the WAL, the store or another
// broker itself: it responds with what is in memory, and the Reader loads the rest for this request or the next.
type coldFetch struct {
	conn         *conn
	began        host.Time
	slowConsumer bool
	// oneShot is a request without a max wait. Its client may take an empty response for the end of the log, so the
	// first partition that has records is waited for (KIP-74).
	oneShot bool

	// Of the latest pass over the request's partitions.
	loading int  // partitions
	first   bool // one of them is the first partition with records of a oneShot request
	missed  bool // a partition has records that the response lacks
	taken   []coldRecords
	last    *stream.Read // the latest read, if the Reader served it
	lastID  stream.ID
}

// coldRecords is what a response holds of one stream from the Reader.
type coldRecords struct {
	id    stream.ID
	next  int64
	bytes int
}

// begin and end enclose a pass over the request's partitions.
func (c *coldFetch) begin() { c.loading, c.first, c.missed, c.taken = 0, false, false, c.taken[:0] }

func (c *coldFetch) end() {
	if r := c.conn.cold; r != nil && r.EndRound() {
		c.slowConsumer = true
	}
}

// read returns what memory holds of a stream from an offset on, or stream.ErrNotNow.
func (c *coldFetch) read(id stream.ID, from, limit int64, maxBytes int, strictMax bool) (*stream.Read, error) {
	engine := c.conn.b.engine
	read, err := engine.ReadAtHand(id, from, limit, maxBytes, strictMax)
	if c.last = nil; !errors.Is(err, stream.ErrNotAtHand) {
		return read, err
	}
	if c.conn.cold == nil {
		c.conn.cold = engine.NewReader(c.conn.sc, c.conn.wake)
	}
	read, err = c.conn.cold.Read(id, from, limit, maxBytes, strictMax)
	if errors.Is(err, stream.ErrNotAtHand) {
		if c.loading++; c.oneShot && !strictMax && !c.missed {
			c.first = true
			c.conn.cold.Expedite(id)
		}
		err = stream.ErrNotNow
	}
	c.last, c.lastID, c.missed = read, id, c.missed || errors.Is(err, stream.ErrNotNow)
	return read, err
}

// skip notes a stream for which the response has no room.
func (c *coldFetch) skip(id stream.ID, from int64) {
	if r := c.conn.cold; r != nil {
		r.Skip(id, from)
	}
}

// took notes how much of the latest read went into the response.
func (c *coldFetch) took(read *stream.Read) {
	if n := len(read.Chunks); read == c.last && n > 0 {
		end := &read.Chunks[n-1]
		c.taken = append(c.taken, coldRecords{c.lastID, end.Base + int64(end.Count), read.Bytes})
	}
}

// waitUntil returns until when a response of so many bytes and partitions waits for loads; 0 if it does not.
func (c *coldFetch) waitUntil(bytes, partitions int) host.Time {
	switch {
	case c.loading == 0:
		return 0
	case c.loading == partitions:
		return c.began.Add(coldOnlyWait)
	case bytes == 0, c.first:
		return c.began.Add(coldWait)
	case c.slowConsumer:
		return c.began.Add(slowConsumerWait)
	}
	return 0
}

// finish moves the Reader past the response, so that it loads more while the client works. It returns how many of
// the response's bytes are cold.
func (c *coldFetch) finish() (bytes int) {
	if c.missed {
		probe.Hit(probe.BrokerFetchNotNow)
	}
	if c.loading > 0 && c.conn.b.h.Now().Sub(c.began) >= coldWait {
		probe.Hit(probe.BrokerFetchTooSlow)
	}
	for _, t := range c.taken {
		c.conn.cold.Advance(t.id, t.next)
		bytes += t.bytes
	}
	return bytes
}
