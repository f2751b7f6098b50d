package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/usage"
)

func TestIdleClientsCauseOneUsageWriteAMinute(t *testing.T) {
	r := newMetered(t, 1, "shop")
	r.pass(time.Minute)
	used := usage.Counts{ConnectionMs: 300_000}
	r.do(r.via, func(c *wire) {
		k := c.paying("shop", &used)
		for range 60 {
			ask[*kmsg.MetadataResponse](k, &kmsg.MetadataRequest{Version: 9})
			c.must(c.h.Sleep(c.sc, 5*time.Second))
		}
		k.idle(11 * time.Second)
	})
	require.InDelta(t, 6, len(r.usageLog()), 1, "five minutes and the end of the connection")
	r.requireTraffic("shop", used)
}
