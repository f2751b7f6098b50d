package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"time"

	confluent "github.com/confluentinc/confluent-kafka-go/v2/kafka"

	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/bench/rig"
	"github.com/weirmq/weir/internal/brokeralias"
	"github.com/weirmq/weir/jepsen/clients/internal/stock"
)

// walRound is the time between two WAL objects of a busy broker that has the default request budget.
const walRound = 100 * time.Millisecond

// transactionTable is the command transactions. It counts the WAL rounds of each client's read-process-write loop.
type transactionTable struct {
	*bench
	names      string
	partitions int
}

type transactionRow struct {
	name, label string
	copier      stock.Copier
}

func (t *transactionTable) declare(b *bench, flags *flag.FlagSet) {
	t.bench = b
	b.declareWindow(flags, 8*time.Second)
	flags.StringVar(&t.names, "rows", "", "the rows to measure, separated by commas; by default "+
		"java,streams,librdkafka,aliases,franz-go")
	flags.IntVar(&t.partitions, "partitions", 4, "the partitions of each topic")
}

func (t *transactionTable) measure(ctx context.Context) error {
	jars := filepath.Join(t.bin, "kafka")
	rows, err := choose("-rows", t.names, []transactionRow{
		{"java", "Java", stock.JavaCopier("clients", jars, t.dir)},
		{"streams", "Kafka Streams", stock.JavaCopier("streams", jars, t.dir)},
		{"librdkafka", "librdkafka", stock.LibrdkafkaCopier(nil)},
		{"aliases", "librdkafka with broker aliases", stock.LibrdkafkaCopier(confluent.ConfigMap{
			"client.software.name": brokeralias.SoftwareName,
		})},
		{"franz-go", "franz-go", stock.FranzGoCopier},
	}, func(row transactionRow) string { return row.name })
	if err != nil {
		return err
	}
	fmt.Printf("Transactions on %d partitions, on the 30 ms store: windows of %s.\n\n", t.partitions, t.window)
	fmt.Print(loadgen.Header("Client", "WAL rounds of a transaction", "End to end p50, ms", "End to end p99, ms"))
	for _, row := range rows {
		cells, err := t.measureRow(ctx, row.copier)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			cells = []string{t.failed(row.label, err), "", ""}
		}
		fmt.Print(loadgen.Row(append([]string{row.label}, cells...)...))
	}
	return nil
}

func (t *transactionTable) measureRow(ctx context.Context, copier stock.Copier) ([]string, error) {
	server, err := rig.Start(t.spec())
	if err != nil {
		return nil, err
	}
	defer server.Close()
	const recordsPerPartition = 50 // a second: every WAL object has some, and so has every transaction's first partition
	topic := stock.Topic{Addr: server.Kafka, Partitions: t.partitions, Size: 100}
	plan := loadgen.Plan{
		Rate: loadgen.FixedRate(recordsPerPartition * t.partitions), Payloads: loadgen.TextPayloads(topic.Size),
		Subscriptions: 1, Warmup: loadgen.RampUp(t.window), Duration: t.window, Drain: 2 * drain,
	}
	var cycles []time.Duration
	var last time.Time
	m, err := server.Measure(ctx, plan, stock.Copied(copier, topic, func(at time.Time) {
		if !last.IsZero() {
			cycles = append(cycles, at.Sub(last))
		}
		last = at
	}))
	err = errors.Join(err, m.Err())
	if err != nil {
		return nil, err
	}
	if m.Unconsumed > 0 || len(cycles) == 0 {
		return nil, fmt.Errorf("%d records were not copied in time", m.Unconsumed)
	}
	rounds := loadgen.Median(cycles, func(cycle time.Duration) float64 { return float64(cycle) / float64(walRound) })
	return []string{fmt.Sprintf("%.0f", rounds), loadgen.Number(m.EndToEnd.P50), loadgen.Number(m.EndToEnd.P99)}, nil
}
