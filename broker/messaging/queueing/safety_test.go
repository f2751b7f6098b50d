package queueing_test

import (
	"testing"
	"time"

	"github.com/weirmq/weir/broker/internal/testrig"
)

func TestTheDefaultRetentionSparesQueues(t *testing.T) {
	q := testrig.NewQueueCluster(t, 1)
	q.Declare(testrig.Topic, nil)
	q.SendBodies("a")
	q.Do(q.Via, func(c *testrig.Client) { c.SetDefault("log.retention.ms", "1") })
	q.Pass(10 * time.Minute)
	q.Receive(1, time.Second, "a")
}
