package admin

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/units"
)

func showTenantUsage(ctx context.Context, client *kgo.Client, cmd *cobra.Command, args []string) error {
	u, err := kafkaops.Manage[manage.Usage](ctx, client, manage.Request{Op: manage.DescribeUsage, Tenant: cmp.Or(args...)})
	if err != nil {
		return fmt.Errorf("show usage: %w", err)
	}
	err = cli.PrintResult(cmd, u, tableOf("RESOURCE\tSCOPE\tUSED\tLIMIT", u.Rows, func(a manage.Amount) cells {
		format := cli.Decimal[int64]
		if a.Bytes {
			format = func(n int64) string { return units.FormatSize(float64(n)) }
		}
		return cells{a.Resource, a.Scope, ifKnown(a.Used, format), ifKnown(a.Limit, format)}
	}))
	return cmp.Or(err, incomplete(u.Warnings))
}
