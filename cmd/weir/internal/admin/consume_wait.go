package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/health"
)

const (
	// leaderPoll is the pause between two looks for a partition's new leader.
	leaderPoll = 250 * time.Millisecond
	// attemptMin lets an attempt that begins just before --timeout find the cause to report.
	attemptMin = 5 * time.Second
)

// failoverError marks an error that a failover can cause, and that ends with it.
type failoverError struct{ error }

func (e failoverError) Unwrap() error { return e.error }

// awaitSelection is selectRecords that waits out a failover.
func (c *consumer) awaitSelection(ctx context.Context, conn *cli.ClientOptions, notices io.Writer) ([]kgo.Opt, error) {
	client, err := cli.Dial(ctx, conn, kgo.MetadataMinAge(leaderPoll)) // or each attempt would get the cached leaders
	if err != nil {
		return nil, err
	}
	defer client.Close()
	var selection []kgo.Opt
	err = c.outlastFailover(ctx, notices, func(ctx context.Context) (err error) {
		selection, err = c.selectRecords(ctx, kadm.NewClient(client), notices)
		return err
	})
	return selection, err
}

// outlastFailover repeats attempt while it returns a failoverError: with --exit until --timeout, and otherwise until
// ctx ends.
func (c *consumer) outlastFailover(ctx context.Context, notices io.Writer, attempt func(context.Context) error) error {
	deadline := time.Now().Add(c.timeout)
	for first := true; ; first = false {
		if !c.exit {
			deadline = time.Now().Add(c.timeout)
		}
		limited, cancel := context.WithTimeout(ctx, max(time.Until(deadline), attemptMin))
		err := attempt(limited)
		cancel()
		if _, passes := errors.AsType[failoverError](err); !passes {
			return err
		}
		if c.exit && time.Now().After(deadline) {
			return fmt.Errorf("no progress for %s (--timeout): %w", c.timeout, err)
		}
		if first {
			_, _ = fmt.Fprintf(notices, "a partition of %s has no leader that responds; waiting for one\n", c.topic)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("interrupted: %w", err)
		case <-time.After(leaderPoll):
		}
	}
}

// leaderless returns the error for a partition without a leader. One that has lost records gets no leader until an
// operator acts, so waiting would not help.
func leaderless(ctx context.Context, adm *kadm.Client, p kadm.PartitionDetail) error {
	for _, config := range permittedTopicConfigs(ctx, adm, p.Topic) {
		if config.Key == health.LossConfigPrefix+strconv.Itoa(int(p.Partition)) {
			return fmt.Errorf("consume %s partition %d: it is offline and has lost %s; see weir recover",
				p.Topic, p.Partition, config.MaybeValue())
		}
	}
	return markFailover(offline(p.Topic, p.Partition, p.Err))
}

// markFailover makes a failoverError of a failure to find a partition's leader or offsets, unless the broker gave a
// reason that lasts. An error without a Kafka code is that of a connection, as to a leader that has died.
func markFailover(err error) error {
	code, hasCode := errors.AsType[*kerr.Error](err)
	if hasCode && (!code.Retriable || code == kerr.KafkaStorageError || code == kerr.UnknownTopicOrPartition) {
		return explainOffline(err)
	}
	return failoverError{explainOffline(err)}
}
