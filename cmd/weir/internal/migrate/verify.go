package migrate

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier"
)

func verifyCommand(o *options) *cobra.Command {
	cmd := &cobra.Command{Use: "verify [TOPIC...]", Short: "Read every copied record from both clusters, and compare them"}
	cmd.RunE = func(cmd *cobra.Command, topics []string) error {
		return o.withBoth(cmd, topics, func(ctx context.Context, im *copier.Importer) error {
			result, err := im.Verify(ctx, verifyProgress(notifier(cmd)))
			if err != nil {
				return err
			}
			return printVerification(cmd, result)
		})
	}
	return cmd
}

func verifyProgress(notice func(string)) func(offsets, total int64) {
	const interval = 10 * time.Second
	var mu sync.Mutex
	var compared int64
	printed := time.Now()
	return func(offsets, total int64) {
		mu.Lock()
		defer mu.Unlock()
		compared += offsets
		if time.Since(printed) > interval {
			printed = time.Now()
			notice(fmt.Sprintf("compared %d of %d offsets", compared, total))
		}
	}
}

func printVerification(cmd *cobra.Command, result copier.Verification) error {
	const shownPerTopic = 10
	var rows []row
	var findings []string
	for _, t := range result.Topics {
		verdict := "equal"
		if t.Problem != "" {
			verdict = "failed"
			findings = append(findings, t.Topic+": "+t.Problem)
		}
		for _, d := range t.Differences[:min(shownPerTopic, len(t.Differences))] {
			verdict = "different"
			findings = append(findings, fmt.Sprintf("%s/%d at offset %d: %s", t.Topic, d.Partition, d.Offset, d.What))
		}
		rows = append(rows,
			row{t.Topic, verdict, cli.Decimal(t.Records), cli.Decimal(t.CompactedAway), cli.Decimal(t.NotCopiedYet)})
	}
	p := &page{}
	p.table("TOPIC\tRESULT\tEQUAL RECORDS\tCOMPACTED AWAY\tNOT COPIED YET", rows)
	return errors.Join(cli.PrintResult(cmd, result, p.print), failure("the verification failed", findings))
}
