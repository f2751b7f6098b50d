package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// consumeOptions says what to read and how to print it.
type consumeOptions struct {
	group   string
	latest  bool
	exit    bool // at the end of the log
	count   int64
	offsets bool
}

func consumeCommand() *cobra.Command {
	var addr string
	var o consumeOptions
	cmd := &cobra.Command{
		Use:   "consume TOPIC",
		Short: "Print a topic's records, one per line",
		Long: `Print a topic's records from the beginning and wait for more until Ctrl-C.
With --group, offsets are committed and the next run resumes from them.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := interrupted(cmd)
			defer cancel()
			return consume(ctx, cmd, addr, args[0], o)
		},
	}
	brokerFlag(cmd, &addr)
	cmd.Flags().StringVarP(&o.group, "group", "g", "", "consumer group to join")
	cmd.Flags().BoolVar(&o.latest, "latest", false, "start at the latest offset instead of the earliest")
	cmd.Flags().BoolVarP(&o.exit, "exit", "e", false, "exit after one second without a record")
	cmd.Flags().Int64VarP(&o.count, "count", "c", 0, "exit after this many records (0: no limit)")
	cmd.Flags().BoolVarP(&o.offsets, "offsets", "o", false, "print partition and offset before each record")
	return cmd
}

func consume(ctx context.Context, cmd *cobra.Command, addr, topic string, o consumeOptions) error {
	at := kgo.NewOffset().AtStart()
	if o.latest {
		at = kgo.NewOffset().AtEnd()
	}
	opts := []kgo.Opt{
		kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(at), kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.KeepRetryableFetchErrors(), // among them that a partition is offline
	}
	var joined atomic.Bool
	joined.Store(o.group == "")
	if o.group != "" {
		opts = append(opts, kgo.ConsumerGroup(o.group), kgo.DisableAutoCommit(), kgo.OnPartitionsAssigned(
			func(context.Context, *kgo.Client, map[string][]int32) { joined.Store(true) }))
	}
	client, err := dial(ctx, addr, opts...)
	if err != nil {
		return err
	}
	defer client.Close()
	topics, err := kadm.NewClient(client).ListTopics(ctx, topic)
	if err != nil {
		return err
	}
	t := topics[topic]
	if t.Err != nil {
		if o.exit || !errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
			return fmt.Errorf("consume %s: %w", topic, t.Err)
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "topic %s does not exist; waiting for it\n", topic)
	}
	for _, p := range t.Partitions.Sorted() {
		if p.Err != nil && o.exit { // what the others have is not all there is
			return offline(topic, p.Partition, p.Err)
		}
	}
	out := bufio.NewWriter(cmd.OutOrStdout())
	defer out.Flush()
	return consumeLoop(ctx, client, out, o, joined.Load)
}

// offline says that what a partition has, or the rest of it, cannot be read.
func offline(topic string, partition int32, why error) error {
	return fmt.Errorf("consume %s partition %d: %w; see weir topic describe %s", topic, partition, why, topic)
}

// joinMax bounds how long a consumer that exits at the end of the log waits for its group.
const joinMax = 10 * time.Second

func consumeLoop(ctx context.Context, client *kgo.Client, out *bufio.Writer, o consumeOptions,
	joined func() bool) error {
	var seen int64
	start := time.Now()
	served := start // the last poll without a partition in trouble
	for {
		poll, cancel := ctx, context.CancelFunc(func() {})
		end := joined() || time.Since(start) > joinMax // a quiet second is the end of the log
		if o.exit {
			poll, cancel = context.WithTimeout(ctx, time.Second)
		}
		fetches := client.PollRecords(poll, 10_000)
		quiet := o.exit && errors.Is(poll.Err(), context.DeadlineExceeded)
		cancel()
		if ctx.Err() != nil {
			return nil
		}
		n, err := printRecords(ctx, client, out, o, fetches, seen)
		if seen += n; err != nil || o.count > 0 && seen >= o.count {
			return err
		}
		passing, err := trouble(fetches)
		switch {
		case err != nil:
			return err
		case passing != nil && o.exit && time.Since(served) > joinMax:
			return passing
		case passing != nil: // the client tries again at once
			time.Sleep(100 * time.Millisecond)
			continue
		case quiet && n == 0 && end:
			return nil
		}
		served = time.Now()
	}
}

// printRecords prints what was fetched, up to the count that is wanted, commits it for a group and returns how much
// that was.
func printRecords(ctx context.Context, client *kgo.Client, out *bufio.Writer, o consumeOptions, fetches kgo.Fetches,
	seen int64) (int64, error) {
	var last []*kgo.Record
	for iter := fetches.RecordIter(); !iter.Done() && (o.count == 0 || seen+int64(len(last)) < o.count); {
		r := iter.Next()
		if o.offsets {
			fmt.Fprintf(out, "%d:%d\t", r.Partition, r.Offset)
		}
		out.Write(r.Value)
		out.WriteByte('\n')
		last = append(last, r)
	}
	if err := out.Flush(); err != nil {
		return 0, err
	}
	if o.group != "" && len(last) > 0 {
		if err := client.CommitRecords(ctx, last...); err != nil {
			return 0, fmt.Errorf("commit offsets of group %s: %w", o.group, err)
		}
	}
	return int64(len(last)), nil
}

// trouble tells what was wrong with a poll: passing if another broker may serve the partition in a moment.
func trouble(fetches kgo.Fetches) (passing, final error) {
	for _, e := range fetches.Errors() {
		err := fmt.Errorf("consume %s partition %d: %w", e.Topic, e.Partition, e.Err)
		switch {
		case errors.Is(e.Err, context.DeadlineExceeded): // nothing came
		case errors.Is(e.Err, kerr.KafkaStorageError):
			return nil, offline(e.Topic, e.Partition, e.Err)
		case errors.Is(e.Err, kerr.UnknownTopicID), !kerr.IsRetriable(e.Err): // the topic was deleted, or the like
			return nil, err
		default:
			passing = err
		}
	}
	return passing, nil
}
