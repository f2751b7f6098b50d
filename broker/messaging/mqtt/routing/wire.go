package routing

import (
	"errors"
	"math"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/fieldcodec"
)

// capacityMax is far above the subscriptions that fit a broker.
const capacityMax = 1 << 26

var errMalformed = errors.New("malformed request or response for MQTT messages")

// request is a read, or with maxBytes 0 a query for the log's bounds (docs/internals/format/peer.md).
type request struct {
	from     forward.Partition
	offset   int64
	maxBytes int
	wait     time.Duration
	keys     []Key

	// For a tail: the id and capacity of its Interest's generation, and how many leading keys are left out of keys because
	// the leader has them. capacity is 0 for any other read.
	interest          [16]byte
	capacity, skipped int
}

// Result is a part of a log. Its records are shared, and must not be changed.
type Result struct {
	forward.Fetched
	// Epochs are the latest leader epochs, up to that of the leader that responded.
	Epochs []partition.EpochStart

	known int // how many keys of the request's Interest the leader has
}

// Epoch returns the leader epoch of the broker that responded, or -1 if the response has no epochs.
func (r *Result) Epoch() int32 {
	if len(r.Epochs) == 0 {
		return -1
	}
	return r.Epochs[len(r.Epochs)-1].Epoch
}

// EndOf returns the offset at which the first leader epoch after the given one begins. Whatever the given epoch's
// leader served from there on is no longer in the log. It returns math.MaxInt64 if there is no later epoch, or the
// given one is negative.
func (r *Result) EndOf(epoch int32) int64 {
	for _, e := range r.Epochs {
		if epoch >= 0 && e.Epoch > epoch {
			return e.Start
		}
	}
	return math.MaxInt64
}

func (r *request) code(c *fieldcodec.Coder) {
	c.Fixed(r.from.Topic[:])
	fieldcodec.Number(c, &r.from.Index)
	fieldcodec.Number(c, &r.offset)
	fieldcodec.Number(c, &r.maxBytes)
	fieldcodec.Number(c, &r.wait)
	c.Fixed(r.interest[:])
	fieldcodec.Number(c, &r.capacity)
	fieldcodec.Number(c, &r.skipped)
	fieldcodec.List(c, &r.keys, fieldcodec.Number)
	c.Require(r.capacity >= 0 && r.capacity <= capacityMax && r.skipped >= 0)
}

func (r *Result) code(c *fieldcodec.Coder) {
	fieldcodec.Number(c, &r.Next)
	fieldcodec.Number(c, &r.Start)
	fieldcodec.Number(c, &r.End)
	fieldcodec.Number(c, &r.known)
	c.Require(r.known >= 0)
	fieldcodec.List(c, &r.Epochs, func(c *fieldcodec.Coder, e *partition.EpochStart) {
		fieldcodec.Number(c, &e.Epoch)
		fieldcodec.Number(c, &e.Start)
	})
	fieldcodec.List(c, &r.Records, func(c *fieldcodec.Coder, r *batch.Record) {
		fieldcodec.Number(c, &r.Offset)
		fieldcodec.Number(c, &r.Timestamp)
		c.NullableBytes(&r.Key)
		c.NullableBytes(&r.Value)
		fieldcodec.List(c, &r.Headers, func(c *fieldcodec.Coder, h *batch.Header) {
			c.String(&h.Key)
			c.NullableBytes(&h.Value)
		})
	})
}

func encode(code func(*fieldcodec.Coder)) []byte {
	c := fieldcodec.NewEncoder(make([]byte, 0, 256))
	code(c)
	return c.Encoded()
}

func decode(message []byte, code func(*fieldcodec.Coder)) error {
	c := fieldcodec.NewDecoder(message)
	code(c)
	if !c.Complete() {
		return errMalformed
	}
	return nil
}
