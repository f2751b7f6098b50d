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
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
	"github.com/weirmq/weir/broker/usage"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

const (
	// billPatience is how long the brokers may send nothing. A whole bill may take longer.
	billPatience   = 30 * time.Second
	billRetry      = 100 * time.Millisecond
	billFetchBytes = 8 << 20
)

type billFlags struct {
	conn                         cli.ClientOptions
	from, to, prices, tenant, by string
	asCSV                        bool
}

func billCommand() *cobra.Command {
	var b billFlags
	cmd := cli.WithJSON(&cobra.Command{
		Use: "bill", Short: "Price the usage of tenants",
		Long: `Print each tenant's requests, bytes, connection time and storage from --from up to, but not including,
--to, and the amount that a price file puts on them. A time is a month (2026-03), a day (2026-03-01)
or a whole hour (2026-03-01T14:00), in UTC unless it has an offset. See docs/operate/billing.md.`,
		Example: `  weir bill prices > prices.yaml
  weir bill --prices prices.yaml --from 2026-03 --to 2026-04
  weir bill --prices prices.yaml --from 2026-03-01 --to 2026-03-02 --tenant shop --by hour --csv`,
		Args: cobra.NoArgs,
		RunE: b.run,
	})
	b.conn.Flags(cmd)
	f := cmd.Flags()
	f.StringVar(&b.prices, "prices", "", "price `FILE`; weir bill prices prints an example")
	f.StringVar(&b.from, "from", "", "start `TIME` (default: the start of the month that the period ends in)")
	f.StringVar(&b.to, "to", "", "end `TIME`, which is not included (default: the end of the current hour)")
	f.StringVar(&b.tenant, "tenant", "", "list only this tenant")
	f.StringVar(&b.by, "by", "", "give each `hour` or day its own line")
	f.BoolVar(&b.asCSV, "csv", false, "print CSV")
	cmd.MarkFlagsMutuallyExclusive("json", "csv")
	cmd.AddCommand(&cobra.Command{
		Use: "prices", Short: "Print an example price file, as a template for --prices", Args: cobra.NoArgs,
		Annotations: map[string]string{cli.OwnProfileAnnotation: ""},
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := io.WriteString(cmd.OutOrStdout(), costfile.ExampleTariffYAML)
			return err
		},
	})
	return cmd
}

func (b *billFlags) run(cmd *cobra.Command, _ []string) error {
	now := time.Now()
	from, to, err := billPeriod(b.from, b.to, now)
	step, known := map[string]usage.Hour{"": 0, "hour": 1, "day": 24}[b.by]
	switch {
	case err != nil:
		return err
	case !known:
		return fmt.Errorf("--by %.40q: expected hour or day", b.by)
	case b.prices == "":
		return errors.New("--prices is required; run weir bill prices > prices.yaml for an example to edit")
	}
	tariff, err := costfile.LoadTariff(b.prices)
	if err != nil {
		return err
	}
	ctx, cancel := cli.Interrupted(cmd)
	defer cancel()
	rows, err := b.readUsage(ctx, usage.NewTally(from, to, step), from.Time().Before(now.Add(-usage.Retention)))
	if err != nil {
		return err
	}
	report := newBillReport(tariff, from, to, rows, b.tenant)
	report.addWarnings(now)
	for _, warning := range report.Warnings {
		cmd.PrintErrln("warning: " + warning)
	}
	if b.asCSV {
		return report.writeCSV(cmd.OutOrStdout())
	}
	return cli.PrintResult(cmd, report, func(w io.Writer) error { return report.writeTable(w, step > 0) })
}

func billPeriod(fromText, toText string, now time.Time) (from, to usage.Hour, _ error) {
	to, errTo := parseBillHour("to", toText, usage.HourOf(now)+1)
	month, _ := (to - 1).Month()
	from, errFrom := parseBillHour("from", fromText, month)
	if err := errors.Join(errFrom, errTo); err != nil {
		return 0, 0, err
	}
	if from >= to {
		return 0, 0, fmt.Errorf("the period from %s to %s is empty; --to is not included, so it must be after --from",
			formatHour(from), formatHour(to))
	}
	return from, to, nil
}

func parseBillHour(flag, text string, fallback usage.Hour) (usage.Hour, error) {
	if text == "" {
		return fallback, nil
	}
	for _, layout := range []string{
		"2006-01", time.DateOnly, "2006-01-02T15", "2006-01-02T15Z07:00", "2006-01-02T15:04", "2006-01-02T15:04Z07:00",
		"2006-01-02T15:04:05", time.RFC3339, "2006-01-02 15:04", time.DateTime, "2006-01-02 15:04:05Z07:00",
	} {
		t, err := time.Parse(layout, text)
		if err != nil {
			continue
		}
		hour := usage.HourOf(t)
		switch {
		case t.Unix() < 0 || t.UTC().Year() > 9999:
			return 0, fmt.Errorf("--%s %s: must be between 1970 and 9999", flag, text)
		case !hour.Time().Equal(t):
			return 0, fmt.Errorf("--%s %s: usage is metered by whole hours of UTC; use %s or %s", flag, text,
				formatHour(hour), formatHour(hour+1))
		}
		return hour, nil
	}
	return 0, fmt.Errorf("--%s %.40q: not a valid date; write a month as 2026-03, a day as 2026-03-01, or an hour as "+
		"2026-03-01T14:00", flag, text)
}

func formatHour(h usage.Hour) string { return h.Time().Format(time.RFC3339) }

// readUsage adds up the tally's partitions of the usage topic. It fails where the bill would be too low: if the period
// is so old that retention may have deleted a part, or if the tenant is mistyped.
func (b *billFlags) readUsage(ctx context.Context, tally *usage.Tally, isOld bool) ([]usage.Row, error) {
	client, err := cli.Dial(ctx, &b.conn)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	for _, partition := range tally.Partitions() {
		reader := &usageReader{client: client, tally: tally, partition: partition}
		err := reader.readAll(ctx)
		_, denied := errors.AsType[*kadm.AuthError](err)
		if denied || errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.ClusterAuthorizationFailed) {
			return nil, fmt.Errorf("only operators may read usage; log in as a super user, or as a user without a tenant "+
				"who has Read on the topic %s and ClusterAction on the cluster (--user)", usage.Topic)
		}
		if err != nil {
			return nil, fmt.Errorf("read partition %d of the topic %s: %w", partition, usage.Topic, err)
		}
		if isOld && reader.trimmed {
			return nil, fmt.Errorf("usage is kept for %d days, so a part of the period may be gone; pass a later --from",
				usage.Retention/cost.Day)
		}
	}
	rows, err := tally.Rows()
	if err != nil || b.tenant == "" || slices.ContainsFunc(rows, func(r usage.Row) bool { return r.Tenant == b.tenant }) {
		return rows, err
	}
	if _, err := fetchTenants(ctx, client, b.tenant); err != nil {
		return nil, fmt.Errorf("--tenant %.40q has no usage in the period: %w", b.tenant, err)
	}
	return rows, nil
}

// usageReader sends its own fetches, because a consumer shows only records, and cannot tell when it has passed the gap
// with which a restore ends a partition.
type usageReader struct {
	client    *kgo.Client
	tally     *usage.Tally
	partition int32
	next      int64
	trimmed   bool // records were deleted from the start of the partition
}

var errUsageTopicOrdinary = errors.New(
	"it is an ordinary topic, so nothing is metered; copy its records elsewhere and delete it")

// readAll reads up to the latest high watermark. An end that was fixed beforehand would not do: compaction may replace
// a record below it with one above it.
func (r *usageReader) readAll(ctx context.Context) error {
	for deadline := time.Now().Add(billPatience); ; {
		before := r.next
		attempt, cancel := context.WithDeadline(ctx, deadline)
		done, err := r.read(attempt)
		cancel()
		// A broker that goes away causes many kinds of error, some unexported, so only a refusal is final.
		code, refused := errors.AsType[*kerr.Error](err)
		switch {
		case done || refused && !code.Retriable || errors.Is(err, context.Canceled):
			return err
		case r.next > before:
			deadline = time.Now().Add(billPatience)
		case time.Until(deadline) < 2*billRetry:
			return errors.Join(fmt.Errorf("no progress for %v; check weir cluster health", billPatience), err)
		default:
			time.Sleep(billRetry)
		}
	}
}

// read adds the records of one fetch, and reports whether they were the last.
func (r *usageReader) read(ctx context.Context) (done bool, _ error) {
	listing, err := kadm.NewClient(r.client).Metadata(ctx, usage.Topic)
	topic := listing.Topics[usage.Topic]
	switch err := cmp.Or(err, topic.Err); {
	case errors.Is(err, kerr.UnknownTopicOrPartition): // nothing has been metered, unless the user is a tenant's
		_, err := fetchTenants(ctx, r.client, "")
		return true, err
	case err != nil:
		return false, err
	case !topic.IsInternal:
		_, err := fetchTenants(ctx, r.client, "")
		return true, cmp.Or(err, errUsageTopicOrdinary)
	}
	got, err := r.fetch(ctx, &topic)
	if err != nil {
		return false, err
	}
	if got.ErrorCode == kerr.OffsetOutOfRange.Code && got.LogStartOffset > r.next {
		r.next = got.LogStartOffset
		r.trimmed = true
		return false, nil
	}
	decoded, next := kgo.ProcessFetchPartition(
		kgo.ProcessFetchPartitionOpts{Offset: r.next}, got, kgo.DefaultDecompressor(), nil)
	if decoded.Err != nil {
		return false, decoded.Err
	}
	for _, record := range decoded.Records {
		if err := r.tally.Add(usage.Record{Key: record.Key, Value: record.Value}); err != nil {
			return true, err
		}
	}
	r.next = next
	return next >= got.HighWatermark, nil
}

func (r *usageReader) fetch(ctx context.Context, topic *kadm.TopicDetail) (*kmsg.FetchResponseTopicPartition, error) {
	at, known := topic.Partitions[r.partition]
	if !known || at.Leader < 0 {
		return nil, kerr.LeaderNotAvailable
	}
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = r.partition, r.next, billFetchBytes
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: usage.Topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}},
	}
	req.MinBytes, req.MaxWaitMillis = 1, int32(billRetry.Milliseconds())
	resp, err := req.RequestWith(ctx, r.client.Broker(int(at.Leader)))
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 { // a throttled response is empty
		return nil, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), error(kerr.ThrottlingQuotaExceeded))
	}
	return &resp.Topics[0].Partitions[0], nil
}
