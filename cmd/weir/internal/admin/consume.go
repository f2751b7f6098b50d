package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

// consumeOptions says what to read and how to print it.
type consumeOptions struct {
	group   string
	latest  bool
	exit    bool // at the end of the log
	count   int64
	offsets bool

	from       kafkaops.Position
	partitions []int32
	committed  bool
	timeout    time.Duration

	separator, format string
	json              bool
	schemas           decodeOptions
}

func consumeCommand() *cobra.Command {
	var conn cli.ClientOptions
	var o consumeOptions
	cmd := &cobra.Command{
		Use:   "consume TOPIC",
		Short: "Print a topic's records, one per line",
		Long: `Print a topic's records from the beginning and wait for more until Ctrl-C.
With --group, offsets are committed and the next run resumes from them.

--format takes %k (key), %v (value), %t (topic), %p (partition), %o (offset), %d (timestamp in
milliseconds), %h{%k=%v } (each header), and escapes such as \t and \n.

With --schema-registry, a key or value that names an Avro, Protobuf or JSON schema is printed as JSON.
One that cannot be decoded is printed as it is, with the reason on standard error.`,
		Example: `  weir consume orders -e --from -10 --json
  weir consume orders -p 0 --from 2h -f '%o %k %v\n'`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := cli.Interrupted(cmd)
			defer cancel()
			return consume(ctx, cmd, &conn, args[0], &o)
		},
	}
	conn.Flags(cmd)
	f := cmd.Flags()
	conn.ZoneFlag(f)
	f.StringVarP(&o.group, "group", "g", "", "consumer group to join")
	f.BoolVar(&o.latest, "latest", false, "start at the latest offset instead of the earliest")
	f.Var(&o.from, "from", "where to start, unless the group has an offset: "+kafkaops.PositionHelp)
	f.Int32SliceVarP(&o.partitions, "partition", "p", nil, "read only these `partitions`, such as 0,2")
	f.BoolVar(&o.committed, "read-committed", false, "skip aborted transactions and stop at open ones")
	f.BoolVarP(&o.exit, "exit", "e", false, "read up to the current high watermarks and exit, or fail")
	f.DurationVar(&o.timeout, "timeout", time.Minute, "with --exit: fail after this long without progress")
	f.Int64VarP(&o.count, "count", "c", 0, "exit after this many records (0: no limit)")
	f.BoolVarP(&o.offsets, "offsets", "o", false, "print partition and offset before each record")
	f.StringVarP(&o.separator, "key-separator", "K", "", "print the key and this SEPARATOR before each value")
	f.StringVarP(&o.format, "format", "f", "", "print each record in this FORMAT")
	f.BoolVar(&o.json, "json", false, "print each record as a line of JSON")
	o.schemas.flags(f)
	cmd.MarkFlagsMutuallyExclusive("latest", "from")
	cmd.MarkFlagsMutuallyExclusive("group", "partition")
	cmd.MarkFlagsMutuallyExclusive("json", "format", "offsets")
	cmd.MarkFlagsMutuallyExclusive("json", "format", "key-separator")
	return suggestTopics(&conn, firstArgument, cmd)
}

func consume(ctx context.Context, cmd *cobra.Command, conn *cli.ClientOptions, topic string, o *consumeOptions) error {
	format, err := o.recordFormat()
	if err != nil {
		return err
	}
	if o.count < 0 || o.timeout <= 0 {
		return errors.New("--count must not be negative, and --timeout must be above 0")
	}
	if o.latest {
		o.from = kafkaops.End()
	}
	decoder, err := o.schemas.open(cmd)
	if err != nil {
		return err
	}
	c := consumer{consumeOptions: o, topic: topic, decoder: decoder, appendRecord: format, out: cmd.OutOrStdout()}
	opts := []kgo.Opt{
		kgo.FetchMaxWait(500 * time.Millisecond), kgo.KeepControlRecords(),
		kgo.KeepRetryableFetchErrors(), // among them that a partition is offline
	}
	if o.exit { // selectRecords resolves --from, and records that are deleted later must not be skipped silently
		opts = append(opts, kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()), kgo.ConsumeResetOffset(kgo.NoResetOffset()))
	} else {
		opts = append(opts, kgo.ConsumeResetOffset(o.from.Offset()))
	}
	if o.committed {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	selection, err := c.awaitSelection(ctx, conn, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	if c.client, err = cli.Dial(ctx, conn, append(opts, selection...)...); err != nil {
		return err
	}
	defer c.client.CloseAllowingRebalance()
	err = c.run(ctx)
	if err != nil {
		return err
	}
	return decoder.finish()
}

// consumer is one run of the consume command.
type consumer struct {
	*consumeOptions
	topic        string
	client       *kgo.Client
	end          *endTracker // nil without --exit
	decoder      *recordDecoder
	appendRecord recordFormat
	out          io.Writer
	printed      int64
}

// selectRecords returns the client options for the partitions and offsets to read.
func (c *consumer) selectRecords(ctx context.Context, adm *kadm.Client, notices io.Writer) ([]kgo.Opt, error) {
	opts := []kgo.Opt{kgo.ConsumeTopics(c.topic)}
	if c.group != "" {
		// Range is kcat's assignor. A cooperative one gives a new member no partitions at first, which would end --exit.
		opts = append(opts, kgo.ConsumerGroup(c.group), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
			kgo.Balancers(kgo.RangeBalancer(), kgo.CooperativeStickyBalancer()))
	}
	topics, err := adm.ListTopicsWithInternal(ctx, c.topic)
	if err != nil {
		return nil, err
	}
	t, follow := topics[c.topic], !c.exit && len(c.partitions) == 0
	if follow && errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
		notice := fmt.Sprintf("topic %s does not exist; waiting for it", c.topic)
		if hint := missingTopicHint(ctx, adm, []string{c.topic}); hint != "" {
			notice += " (" + hint + ")"
		}
		fmt.Fprintln(notices, notice)
		return opts, nil
	}
	if errors.Is(t.Err, kerr.LeaderNotAvailable) {
		return nil, markFailover(fmt.Errorf("consume %s: %w", c.topic, t.Err))
	}
	partitions, err := kafkaops.SelectPartitions(t, c.partitions)
	if err != nil {
		return nil, fmt.Errorf("consume: %w", err)
	}
	if follow {
		return opts, nil
	}
	for _, p := range t.Partitions.Sorted() {
		if p.Err != nil && slices.Contains(partitions, p.Partition) { // what the others have is not all there is
			return nil, leaderless(ctx, adm, p)
		}
	}
	ranges, err := c.from.Resolve(ctx, adm, c.topic, partitions, c.committed)
	if err != nil {
		return nil, markFailover(fmt.Errorf("consume: %w", err))
	}
	if c.exit {
		c.end = newEndTracker(t, ranges, c.consumeOptions)
	}
	if c.group != "" {
		return append(opts, c.end.groupOptions()...), nil
	}
	offsets := map[int32]kgo.Offset{}
	for partition, r := range ranges {
		offsets[partition] = kgo.NewOffset().At(r.At)
	}
	return []kgo.Opt{kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{c.topic: offsets})}, nil
}

// offline says that what a partition has, or the rest of it, cannot be read.
func offline(topic string, partition int32, why error) error {
	return fmt.Errorf("consume %s partition %d: %w; see weir topic describe %[1]s", topic, partition, explainOffline(why))
}

// quietPoll is how long a poll waits before the consumer checks whether anything is left to read.
const quietPoll = 250 * time.Millisecond

var errJoining = errors.New("waiting for the group to assign partitions")

func (c *consumer) run(ctx context.Context) error {
	var lastError error
	for progress := time.Now(); c.count == 0 || c.printed < c.count; {
		if c.end != nil {
			waiting := c.end.unfinished()
			switch {
			case waiting == nil:
				return nil
			case ctx.Err() != nil:
				return fmt.Errorf("consume %s: interrupted before the end: %w", c.topic, waiting)
			case time.Since(progress) > c.timeout:
				return errors.Join(fmt.Errorf("consume %s: no progress for %s (--timeout): %w; see weir topic describe %[1]s",
					c.topic, c.timeout, waiting), lastError)
			}
		} else if ctx.Err() != nil {
			return nil
		}
		poll, cancel := context.WithTimeout(ctx, quietPoll)
		fetches := c.client.PollRecords(poll, 10_000)
		cancel()
		advanced, err := c.print(ctx, fetches)
		c.client.AllowRebalance()
		passing, final := trouble(fetches)
		if err = cmp.Or(err, final); err != nil {
			return err
		}
		switch {
		case advanced:
			progress, lastError = time.Now(), nil
		case passing != nil: // the client tries again at once
			lastError = passing
			time.Sleep(100 * time.Millisecond)
		case c.end != nil:
			probing, cancel := context.WithDeadline(ctx, progress.Add(c.timeout))
			c.end.skipInvisible(probing, c.client)
			cancel()
		}
	}
	return nil
}

// outputBytesMax is how much output print collects before it writes. Decoded records can be far larger than a fetch.
const outputBytesMax = 1 << 20

// print prints the fetched records, up to the count and the end, and commits them for a group. It reports whether
// there were any.
func (c *consumer) print(ctx context.Context, fetches kgo.Fetches) (bool, error) {
	var read []*kgo.Record
	var text []byte
	var stopped error
	for r := range fetches.RecordsAll() {
		if c.count > 0 && c.printed == c.count {
			break
		}
		if c.end != nil && !c.end.admit(r) {
			continue
		}
		if !r.Attrs.IsControl() {
			text, stopped = c.appendDecoded(ctx, text, r)
		}
		if stopped != nil {
			break
		}
		read = append(read, r)
		if len(text) > outputBytesMax {
			_, err := c.out.Write(text)
			if err != nil {
				return true, err
			}
			text = text[:0]
		}
	}
	if errors.Is(stopped, errInterrupted) && c.end == nil { // that is how it ends without --exit
		stopped = nil
	}
	if len(read) == 0 {
		return false, stopped
	}
	_, err := c.out.Write(text)
	if err != nil {
		return true, err
	}
	return true, errors.Join(stopped, c.commit(ctx, read))
}

var errInterrupted = errors.New("interrupted before the end")

// appendDecoded appends a record's output, unless the command must stop before that record.
func (c *consumer) appendDecoded(ctx context.Context, text []byte, r *kgo.Record) ([]byte, error) {
	shown := c.decoder.decode(ctx, r)
	switch {
	case c.decoder.registry != nil && ctx.Err() != nil:
		return text, fmt.Errorf("consume %s: %w", c.topic, errInterrupted)
	case c.decoder.outage != nil && c.group != "": // the group would never get it decoded
		return text, fmt.Errorf("consume %s: stopped before offset %d of partition %d, which group %s has not committed: %w",
			c.topic, r.Offset, r.Partition, c.group, c.decoder.outage)
	}
	c.printed++
	return c.appendRecord(text, shown), nil
}

func (c *consumer) commit(ctx context.Context, read []*kgo.Record) error {
	if c.group == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.timeout) // also commit after Ctrl-C
	defer cancel()
	if err := c.client.CommitRecords(ctx, read...); err != nil {
		return fmt.Errorf("commit offsets of group %s: %w", c.group, err)
	}
	return nil
}

// trouble tells what was wrong with a poll: passing if another broker may serve the partition in a moment.
func trouble(fetches kgo.Fetches) (passing, final error) {
	for _, e := range fetches.Errors() {
		err := fmt.Errorf("consume %s partition %d: %w", e.Topic, e.Partition, explainOffline(e.Err))
		if e.Topic == "" { // it concerns the group or the login
			err = fmt.Errorf("consume: %w", e.Err)
		}
		switch {
		case errors.Is(e.Err, context.DeadlineExceeded), errors.Is(e.Err, context.Canceled): // nothing came
		case errors.Is(e.Err, kerr.KafkaStorageError):
			return nil, offline(e.Topic, e.Partition, e.Err)
		case errors.Is(e.Err, kerr.OffsetOutOfRange):
			return nil, fmt.Errorf("consume %s partition %d: records were deleted before they were read: %w",
				e.Topic, e.Partition, e.Err)
		case errors.Is(e.Err, kerr.UnknownTopicID), !kerr.IsRetriable(e.Err): // the topic was deleted, or the like
			return nil, err
		default:
			passing = err
		}
	}
	return passing, nil
}
