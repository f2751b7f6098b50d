package replica

import (
	"fmt"
	"sync/atomic"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/topicconfig"
)

// idleDecoderBytes is the largest decompressed batch after which a decoder, with its buffer, is kept for reuse.
const idleDecoderBytes = 2 << 20

// recordChecker validates produced records for the topics whose settings require it. The zero value is ready.
type recordChecker struct {
	idle [4]atomic.Pointer[batch.Decoder]
}

// check decodes b and returns the first violation of the settings. now is in Unix milliseconds.
func (c *recordChecker) check(b batch.Batch, config *topicconfig.Config, now int64) error {
	dec := c.take()
	if err := dec.Open(b); err != nil {
		return err
	}
	total := 0
	for rec := (batch.Record{}); dec.Next(&rec); {
		decompressed := 0
		if b.Codec() != batch.None {
			decompressed = dec.RecordSize()
		}
		if err := config.CheckRecord(&rec, decompressed, now); err != nil {
			return fmt.Errorf("record %d of the batch: %w", rec.Offset-b.BaseOffset(), err)
		}
		total += decompressed
	}
	err := dec.Err()
	if err == nil && total <= idleDecoderBytes {
		c.release(dec)
	}
	return err
}

func (c *recordChecker) take() *batch.Decoder {
	for i := range c.idle {
		if dec := c.idle[i].Swap(nil); dec != nil {
			return dec
		}
	}
	return batch.NewDecoder(0)
}

func (c *recordChecker) release(dec *batch.Decoder) {
	for i := range c.idle {
		if c.idle[i].CompareAndSwap(nil, dec) {
			return
		}
	}
}
