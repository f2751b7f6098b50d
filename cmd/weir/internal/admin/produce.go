package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

// bufferedBytesMax bounds the records that wait for an acknowledgement. It exceeds the largest batch.
const bufferedBytesMax = 128 << 20

func produceCommand() *cobra.Command {
	var conn cli.ClientOptions
	var codec string
	var headers []string
	var t recordTemplate
	var schemas encodeOptions
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "produce TOPIC",
		Short: "Write the lines of standard input as records",
		Long: `Write each line of standard input as one record and wait until all are durable (acks=all).
Lines end with LF or CRLF. A byte order mark at the start is dropped, and input with that of UTF-16 becomes UTF-8.
A topic that does not exist is created if the broker allows it.

With --schema-registry, values are JSON, and are written with the latest schema of the subject TOPIC-value
if the registry has it. Keys use TOPIC-key.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if timeout <= 0 {
				return errors.New("--timeout must be above 0")
			}
			t.keyOptional = cmd.Flags().Changed("key")
			opts, err := produceOptions(codec, t.partition)
			if err = cmp.Or(err, t.complete(args[0], headers)); err != nil {
				return err
			}
			err = schemas.complete(cmd, &t)
			if err != nil {
				return err
			}
			err = cli.WithClient(cmd, &conn, func(ctx context.Context, client *kgo.Client) error {
				noteMissingTopic(ctx, cmd, kadm.NewClient(client), t.topic)
				t.batchMax = batchLimit(ctx, client, t.topic)
				return nil
			})
			if err != nil {
				return err
			}
			ctx, cancel := cli.Interrupted(cmd)
			defer cancel()
			client, err := cli.Dial(ctx, &conn, append(opts, kgo.ProducerBatchMaxBytes(int32(t.batchMax)))...)
			if err != nil {
				return err
			}
			defer client.Close()
			return produceLines(ctx, cmd, client, &t, timeout)
		},
	}
	conn.Flags(cmd)
	f := cmd.Flags()
	conn.ZoneFlag(f)
	f.StringVarP(&t.separator, "key-separator", "K", "",
		`split each line into key and value at the first SEPARATOR, such as : or \t`)
	f.StringVarP(&t.key, "key", "k", "", "key of every record whose line has none; '' leaves those without a key")
	f.StringArrayVarP(&headers, "header", "H", nil, "header of every record as key=value (repeatable)")
	f.Var(&t.timestamp, "timestamp", "timestamp of every record, as RFC 3339 or Unix milliseconds (default: now)")
	f.BoolVarP(&t.tombstones, "tombstones", "Z", false, "write empty values as null, which compaction deletes")
	f.DurationVar(&timeout, "timeout", time.Minute, "fail if a record is not acknowledged within this time")
	f.StringVarP(&codec, "compression", "z", "none", "none, gzip, snappy, lz4 or zstd")
	f.Int32VarP(&t.partition, "partition", "p", -1, "partition to write to (-1: use the partitioner)")
	schemas.flags(f)
	return suggestTopics(&conn, firstArgument, cmd)
}

func produceOptions(codec string, partition int32) ([]kgo.Opt, error) {
	codecs := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
	c, ok := codecs[codec]
	if !ok {
		return nil, fmt.Errorf("--compression %q: must be none, gzip, snappy, lz4 or zstd", codec)
	}
	opts := []kgo.Opt{
		kgo.ProducerBatchCompression(c), kgo.AllowAutoTopicCreation(),
		kgo.ProducerLinger(5 * time.Millisecond), kgo.UnknownTopicRetries(10), kgo.MaxBufferedBytes(bufferedBytesMax),
	}
	if partition >= 0 {
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	return opts, nil
}

func produceLines(
	ctx context.Context, cmd *cobra.Command, client *kgo.Client, t *recordTemplate, timeout time.Duration,
) error {
	ctx, abandon := context.WithCancel(ctx)
	defer abandon()
	var failed atomic.Pointer[error]
	var done atomic.Int64
	reading, stop := context.WithCancel(ctx)
	defer stop()
	start := time.Now()
	lines := linesOf(reading, cmd.InOrStdin())
	for more := true; more && failed.Load() == nil; {
		var in line
		select {
		case in, more = <-lines:
		case <-reading.Done(): // the next line may be long in coming
			more = false
		}
		if !more {
			break
		}
		record, err := t.record(in)
		if err != nil { // the lines before it are still delivered
			failed.CompareAndSwap(nil, &err)
			break
		}
		// The client's own delivery timeout counts from the record's timestamp, which --timestamp may put in the past,
		// and never ends a record that was sent but got no response.
		overdue := time.AfterFunc(timeout, func() {
			failed.CompareAndSwap(nil, new(fmt.Errorf(
				"line %d was not acknowledged within %s (--timeout) and may or may not be stored; see weir topic describe %s",
				in.number, timeout, t.topic)))
			abandon()
		})
		client.Produce(ctx, record, func(_ *kgo.Record, err error) {
			overdue.Stop()
			if err != nil {
				failed.CompareAndSwap(nil, new(fmt.Errorf("line %d: %w", in.number, err)))
				stop()
			} else {
				done.Add(1)
			}
		})
	}
	if err := client.Flush(ctx); err != nil && failed.Load() == nil {
		failed.Store(&err)
	}
	fmt.Fprintf(os.Stderr, "%s acknowledged in %s\n", cli.Count(done.Load(), "record", "records"),
		time.Since(start).Round(time.Millisecond))
	if err := failed.Load(); err != nil {
		return fmt.Errorf("produce to %s: %w", t.topic, explainRefusal(*err))
	}
	return nil
}

// explainRefusal names the possible causes of a failed write, because the client library drops the broker's message.
func explainRefusal(err error) error {
	if !errors.Is(err, kerr.PolicyViolation) {
		return explainOffline(err)
	}
	const causes = "the topic is read-only until its import is promoted (see weir import status), " +
		"or a limit such as the tenant's --max-storage is reached (see weir tenant describe)"
	return rewordedError{err, strings.Replace(err.Error(), kerr.PolicyViolation.Description, causes, 1)}
}
