package devdemo

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

// resumeMax is how long the clients may take to resume before the demo fails.
const resumeMax = time.Minute

// loseBroker takes away the spot broker with the most partitions, and waits until all partitions take records again.
// It reports false if no spot broker leads one.
func (n *narrator) loseBroker(ctx context.Context, withNotice bool) (lost bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, resumeMax)
	defer cancel()
	id, led := n.busiestSpotBroker(ctx)
	if led == 0 {
		return false, nil
	}
	lose, how := n.cluster.Kill, "is killed"
	if withNotice {
		lose, how = n.cluster.Notice, "gets a termination notice"
	}
	// The line comes first, so that the next one has only the pause of this loss.
	count := cli.Count(led, "partition", "partitions")
	n.say(fmt.Sprintf("spot broker %d, which leads %s, %s", id, count, how))
	_ = lose(id) // it fails only if the autoscaler has removed the broker meanwhile
	if err := n.cluster.Gone(ctx, id); err != nil {
		return true, fmt.Errorf("broker %d has not exited: %w", id, err)
	}
	n.leave(id)
	n.lost = id
	for goneAt := time.Now(); !n.traffic.flowsSince(goneAt); {
		select {
		case <-ctx.Done():
			return true, fmt.Errorf("the producer has not resumed after the loss of broker %d: %w", id, ctx.Err())
		case <-time.After(pollEvery):
		}
	}
	n.say(fmt.Sprintf("other brokers have taken over from broker %d", id))
	return true, nil
}

func (n *narrator) busiestSpotBroker(ctx context.Context) (id, led int) {
	topics, _ := kadm.NewClient(n.traffic.producer).ListTopics(ctx, topic) // the caller tries again
	counts := map[int]int{}
	for _, p := range topics[topic].Partitions.Sorted() {
		leader := int(p.Leader)
		counts[leader]++
		if n.spot[leader] && counts[leader] > led {
			id, led = leader, counts[leader]
		}
	}
	return id, led
}
