package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
)

// lineBytesMax is the longest line that becomes one record.
const lineBytesMax = 1 << 20

// deliveryMax is how long a record waits for somebody who takes it.
const deliveryMax = time.Minute

func produceCommand() *cobra.Command {
	var addr, separator, codec string
	var partition int32
	cmd := &cobra.Command{
		Use:   "produce TOPIC",
		Short: "Write the lines of standard input as records",
		Long: `Write each line of standard input as one record and wait until all are durable (acks=all).
A topic that does not exist is created if the broker allows it.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			opts, err := produceOptions(codec, partition)
			if err != nil {
				return err
			}
			ctx, cancel := interrupted(cmd)
			defer cancel()
			client, err := dial(ctx, addr, opts...)
			if err != nil {
				return err
			}
			defer client.Close()
			return produceLines(ctx, cmd, client, args[0], separator, partition)
		},
	}
	brokerFlag(cmd, &addr)
	cmd.Flags().StringVarP(&separator, "key-separator", "K", "",
		"split each line into key and value at the first SEPARATOR")
	cmd.Flags().StringVarP(&codec, "compression", "z", "none", "none, gzip, snappy, lz4 or zstd")
	cmd.Flags().Int32VarP(&partition, "partition", "p", -1, "partition to write to (-1: use the partitioner)")
	return cmd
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
		kgo.ProducerLinger(5 * time.Millisecond), kgo.UnknownTopicRetries(10), kgo.RecordDeliveryTimeout(deliveryMax),
	}
	if partition >= 0 {
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	return opts, nil
}

func produceLines(
	ctx context.Context, cmd *cobra.Command, client *kgo.Client, topic, separator string, partition int32,
) error {
	var failed atomic.Pointer[error]
	var done atomic.Int64
	reading, stop := context.WithCancel(ctx)
	defer stop()
	start := time.Now()
	lines := linesOf(reading, cmd.InOrStdin())
	for more := true; more; {
		var in line
		select {
		case in, more = <-lines:
		case <-reading.Done(): // the next line may be long in coming
			more = false
		}
		switch {
		case !more:
		case in.err != nil:
			return fmt.Errorf("read standard input: %w", in.err)
		case len(in.text) > lineBytesMax:
			return fmt.Errorf("line %d has %d bytes; the record size limit is %d", in.number, len(in.text), lineBytesMax)
		default:
			client.Produce(ctx, lineRecord(topic, in.text, separator, partition), func(_ *kgo.Record, err error) {
				if err != nil {
					failed.CompareAndSwap(nil, &err)
					stop()
				} else {
					done.Add(1)
				}
			})
		}
	}
	if err := client.Flush(ctx); err != nil && failed.Load() == nil {
		failed.Store(&err)
	}
	fmt.Fprintf(os.Stderr, "%d records acknowledged in %s\n", done.Load(), time.Since(start).Round(time.Millisecond))
	if err := failed.Load(); err != nil {
		if errors.Is(*err, kgo.ErrRecordTimeout) {
			return fmt.Errorf("produce to %s: no record was acknowledged for %s; see weir topic describe %s", topic, deliveryMax,
				topic)
		}
		return fmt.Errorf("produce to %s: %w", topic, *err)
	}
	return nil
}

// line is a line of standard input, or why there is none any more.
type line struct {
	number int
	text   string
	err    error
}

// linesOf reads lines until the last one or ctx ends: whoever waits at a terminal can be interrupted.
func linesOf(ctx context.Context, r io.Reader) <-chan line {
	lines := make(chan line, 256)
	go func() { // it may outlive ctx in a read, and ends with the process
		defer close(lines)
		in := bufio.NewReaderSize(r, 64<<10)
		for number := 1; ; number++ {
			text, err := in.ReadString('\n')
			next := line{number: number, text: strings.TrimSuffix(text, "\n")}
			if err != nil && !errors.Is(err, io.EOF) {
				next.err = err
			}
			if text != "" || next.err != nil {
				select {
				case lines <- next:
				case <-ctx.Done():
					return
				}
			}
			if err != nil {
				return
			}
		}
	}()
	return lines
}

func lineRecord(topic, line, separator string, partition int32) *kgo.Record {
	r := &kgo.Record{Topic: topic, Value: []byte(line), Partition: max(partition, 0)}
	if separator != "" {
		if key, value, ok := strings.Cut(line, separator); ok {
			r.Key, r.Value = []byte(key), []byte(value)
		}
	}
	return r
}
