package broker_test

import (
	"strings"
	"testing"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
)

// Sending the whole backlog to every consumer takes 100 s of virtual time; clients give up after 30 s.
func TestFetchesUnderABandwidthLimitRespondInTime(t *testing.T) {
	r := newWorld(t)
	r.bandwidth = 20_000
	r.kill()
	r.do(func(c *wire) {
		c.topic(wireTopic, 1)
		for range 100 {
			c.expect(c.produced(produceOf(batchOf(batch.Plain(), strings.Repeat("x", 1000)))).ErrorCode == 0, "produced")
		}
		began, consumers := c.h.Now(), host.NewGroup(c.h, c.sc)
		for range 20 {
			consumers.Go("consumer", func(*host.Scope) error {
				c := c.another()
				defer c.close()
				c.expect(len(c.fetched(fetchWaiting(0, time.Second)).RecordBatches) > 0, "the response has records")
				return nil
			})
		}
		c.must(consumers.Wait())
		c.expect(c.h.Now().Sub(began) < 10*time.Second, "in time: %v", c.h.Now().Sub(began))
	})
}
