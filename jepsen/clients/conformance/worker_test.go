//go:build integration && kafka

package conformance

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestShareConsumerUnderFaults requires that a Java KafkaShareConsumer gets every record, and none again after the
// broker has confirmed its acceptance.
func TestShareConsumerUnderFaults(t *testing.T) {
	c := startFaultyCluster(t)
	createTopic(t, c.client, "jobs", clusterNodes, nil)
	resp, err := alterConfig(groupResource("workers"), change(opSet, offsetReset, new("earliest")),
		change(opSet, "share.heartbeat.interval.ms", new("500")), change(opSet, "share.delivery.count.limit", new("25")),
	).RequestWith(c.ctx, c.client)
	if err != nil || resp.Resources[0].ErrorCode != 0 {
		t.Fatalf("configure the group: %v, %+v", err, resp)
	}
	c.launch(jvm(t, smallJVM, "kafka", "warn", "testdata/Worker.java", c.servers()))
	var done, confirmed int
	update := func() {
		output := c.app.Output.Current()
		if at := strings.LastIndex(output, "\ndone "); at >= 0 {
			_, _ = fmt.Sscanf(output[at+1:], "done %d, confirmed %d", &done, &confirmed) // the line may be incomplete
		}
	}
	sent := c.underFaults(func(i int) {
		c.send(c.client, &kgo.Record{Topic: "jobs", Key: fmt.Append(nil, i), Value: fmt.Append(nil, i)})
	}, func() int { update(); return confirmed })
	c.await("all jobs", func() bool { update(); return done == sent })
	c.await("a lag of zero", func() bool {
		resp, err := shareOffsets("workers", "jobs", 0, 1, 2).RequestWith(c.ctx, c.client)
		return err == nil && finishedOffsets(resp) == int64(sent)
	})
	t.Logf("%d jobs, %d confirmed", sent, confirmed)
}

func finishedOffsets(resp *kmsg.DescribeShareGroupOffsetsResponse) (sum int64) {
	for _, topic := range resp.Groups[0].Topics {
		for _, p := range topic.Partitions {
			sum += p.StartOffset
		}
	}
	return sum
}
