package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

// manageGroup returns a command whose subcommands share the flags of a connection.
func manageGroup(use, short string, subcommands ...func(*cli.ClientOptions) *cobra.Command) *cobra.Command {
	var conn cli.ClientOptions
	cmd := &cobra.Command{Use: use, Short: short}
	conn.Flags(cmd)
	for _, sub := range subcommands {
		cmd.AddCommand(sub(&conn))
	}
	return cmd
}

// runUnhurried is cli.WithClient without a time limit, for commands that send any number of requests.
func runUnhurried(cmd *cobra.Command, conn *cli.ClientOptions, run func(context.Context, *kgo.Client, []string) error) {
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, cancel := cli.Interrupted(cmd)
		defer cancel()
		client, err := cli.Dial(ctx, conn)
		if err != nil {
			return err
		}
		defer client.Close()
		if err := run(ctx, client, args); err != nil {
			return errors.New(cli.Printable(err.Error())) // it may quote names that clients have chosen
		}
		return nil
	}
}

// cells is a row of a table.
type cells []string

func (c cells) Cells() []string {
	for i := range c {
		c[i] = dash(c[i])
	}
	return c
}

// listCommand returns a command that prints the pages of a listing. The caller may bind further flags to r.
func listCommand[R manage.Row](
	conn *cli.ClientOptions, r *manage.Request, short, header string, format func(R) cells,
) *cobra.Command {
	return listCommandWith(conn, r, short, func(rows []R) func(io.Writer) error { return tableOf(header, rows, format) })
}

// listCommandWith is listCommand for a text that is more than a table.
func listCommandWith[R manage.Row](
	conn *cli.ClientOptions, r *manage.Request, short string, text func([]R) func(io.Writer) error,
) *cobra.Command {
	cmd := cli.WithJSON(&cobra.Command{Use: "list", Short: short, Args: cobra.NoArgs})
	cmd.Flags().StringVar(&r.Search, "search", "", "list only rows with this `text` in a name, in any case")
	cmd.Flags().IntVar(&r.Limit, "limit", 1000, "most rows to list; 0 lists all")
	runUnhurried(cmd, conn, func(ctx context.Context, client *kgo.Client, _ []string) error {
		all, err := readPages[R](ctx, client, *r)
		if err != nil {
			return fmt.Errorf("list %s: %w", r.Op, err)
		}
		if err := cli.PrintResult(cmd, all.Rows, text(all.Rows)); err != nil {
			return err
		}
		if all.Next != "" {
			cmd.PrintErrf("listed %d of %d %s; use --search, or --limit 0 for all\n", len(all.Rows), all.Total, r.Op)
		}
		return incomplete(all.Warnings)
	})
	return cmd
}

func tableOf[R any](header string, rows []R, format func(R) cells) func(io.Writer) error {
	return func(w io.Writer) error {
		table := make([]cells, len(rows))
		for i, row := range rows {
			table[i] = format(row)
		}
		return cli.PrintTable(w, header, table)
	}
}

// readPages joins pages up to r.Limit rows.
func readPages[R manage.Row](ctx context.Context, client *kgo.Client, r manage.Request) (manage.Page[R], error) {
	all := manage.Page[R]{Rows: []R{}}
	for {
		page, err := kafkaops.Manage[manage.Page[R]](ctx, client, r)
		all.Rows = append(all.Rows, page.Rows...)
		all.Warnings = append(all.Warnings, page.Warnings...)
		all.Total, all.Next = page.Total, page.Next
		if err != nil || page.Next == "" || len(page.Rows) == r.Limit {
			return all, err
		}
		r.After = page.Next
		r.Limit = max(0, r.Limit-len(page.Rows))
	}
}

// incomplete fails a command after it has printed what it got, so that no script takes a part for the whole.
func incomplete(warnings []string) error {
	if len(warnings) == 0 {
		return nil
	}
	slices.Sort(warnings)
	return fmt.Errorf("the result is incomplete: %s; try again", strings.Join(slices.Compact(warnings), ", "))
}

// changeCommand makes cmd send r for each of its arguments, and print what it has done.
func changeCommand(conn *cli.ClientOptions, r *manage.Request, done string, cmd *cobra.Command) *cobra.Command {
	cmd.Args = cobra.MinimumNArgs(1)
	runUnhurried(cmd, conn, func(ctx context.Context, client *kgo.Client, names []string) error {
		for _, r.Name = range names {
			if _, err := kafkaops.Manage[struct{}](ctx, client, *r); err != nil {
				return fmt.Errorf("%s %s %.100s: %w", cmd.Name(), cmd.Parent().Name(), r.Name, err)
			}
			_, _ = fmt.Fprintln(cmd.OutOrStdout(), done, cmd.Parent().Name(), cli.Printable(r.Name))
		}
		return nil
	})
	return cmd
}

// ifKnown formats a value that may be missing.
func ifKnown[T any](value *T, format func(T) string) string {
	if value == nil {
		return ""
	}
	return format(*value)
}

func formatMillis(ms int64) string { return time.UnixMilli(ms).Format(time.RFC3339) }
