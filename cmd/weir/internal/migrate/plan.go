package migrate

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier"
)

func planCommand(o *options) *cobra.Command {
	cmd := &cobra.Command{Use: "plan [TOPIC...]", Short: "Show what an import would copy, and what it cannot"}
	price := cmd.Flags().Float64("transfer-price", 0.02, "`dollars` per GiB of traffic from Kafka to weir")
	cmd.RunE = func(cmd *cobra.Command, topics []string) error {
		if *price < 0 || math.IsNaN(*price) || math.IsInf(*price, 0) {
			return errors.New("--transfer-price must be a number from 0")
		}
		return o.withBoth(cmd, topics, func(ctx context.Context, im *copier.Importer) error {
			plan, err := im.Plan(ctx, *price)
			if err != nil {
				return err
			}
			if err := im.CheckExposure(ctx, false); err != nil {
				plan.Notes = append(plan.Notes, "run will refuse, because "+err.Error())
			}
			var findings []string
			for _, t := range plan.Topics {
				if t.Problem != "" {
					findings = append(findings, t.Topic+": "+t.Problem)
				}
			}
			err = cli.PrintResult(cmd, plan, planPage(plan, *price).print)
			return errors.Join(err, failure("some topics cannot be copied", findings))
		})
	}
	return cmd
}

func planPage(plan copier.Plan, price float64) *page {
	var topics, groups []row
	var notes []string
	for _, t := range plan.Topics {
		if t.Problem != "" {
			continue
		}
		size := formatBytes(float64(t.Bytes))
		topics = append(topics, row{t.Topic, cli.Decimal(t.Partitions), cli.Decimal(t.Offsets), size, string(t.Back)})
		notes = append(notes, prefixed(t.Topic+": ", t.Notes)...)
		if len(t.SettingsLeftOut) > 0 {
			notes = append(notes, t.Topic+": weir does not accept "+strings.Join(t.SettingsLeftOut, ", "))
		}
	}
	for _, g := range plan.Groups {
		groups = append(groups, row{g.Group, yesNo(g.Active), strings.Join(g.Topics, ",")})
		if g.Problem != "" {
			notes = append(notes, fmt.Sprintf("group %q: %s", g.Group, g.Problem))
		}
	}
	p := &page{}
	p.table("TOPIC\tPARTITIONS\tOFFSETS\tSIZE\tWAY BACK", topics)
	p.table("GROUP\tRUNNING\tTOPICS", groups)
	p.lines(append(notes, plan.Notes...)...)
	p.lines(fmt.Sprintf("Copying %s costs about $%.2f in traffic, at $%g per GiB.",
		formatBytes(float64(plan.Bytes)), plan.TransferCost, price),
		"ACLs and quotas are copied only with run --acls --quotas. Users and their passwords cannot be copied.")
	return p
}
