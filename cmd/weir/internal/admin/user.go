package admin

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

// SCRAMIterations is Kafka's default and minimum.
const SCRAMIterations = 4096

func userCommand() *cobra.Command {
	var conn cli.ClientOptions
	cmd := &cobra.Command{Use: "user", Short: "Add, list and delete SASL users, and set their passwords and keys"}
	conn.Flags(cmd)
	cmd.AddCommand(userAddCommand(&conn), userKeyCommand(&conn))
	add := func(sub *cobra.Command, run func(context.Context, *kgo.Client, *cobra.Command, []string) error) {
		sub.RunE = func(sub *cobra.Command, args []string) error {
			return cli.WithClient(sub, &conn, func(ctx context.Context, client *kgo.Client) error {
				return run(ctx, client, sub, args)
			})
		}
		cmd.AddCommand(sub)
	}
	add(cli.WithJSON(&cobra.Command{Use: "list", Short: "List users", Args: cobra.NoArgs}), listUsers)
	add(&cobra.Command{
		Use: "delete USER", Short: "Delete a user's password and access keys, but not its ACLs", Args: cobra.ExactArgs(1),
	}, deleteUser)
	cmd.AddCommand(&cobra.Command{
		Use: "set USER", Aliases: []string{"create"}, Short: "Create a user or change its password",
		Long:    "Read a password from standard input and store it for SCRAM-SHA-256, SCRAM-SHA-512 and PLAIN.",
		Example: "  weir user set alice < alice.password", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			password, err := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
			password = strings.TrimRight(password, "\r\n")
			if password == "" || err != nil && !errors.Is(err, io.EOF) {
				return errors.Join(errors.New("expected the password on standard input"), err)
			}
			return cli.WithClient(cmd, &conn, func(ctx context.Context, client *kgo.Client) error {
				return setUser(ctx, client, cmd, args[0], password)
			})
		},
	})
	return cmd
}

// AlterUser changes one credential: Kafka allows a request only one change per user. It returns the user's error.
func AlterUser(
	ctx context.Context, adm *kadm.Client, user string, del []kadm.DeleteSCRAM, set []kadm.UpsertSCRAM,
) error {
	results, err := adm.AlterUserSCRAMs(ctx, del, set)
	return cmp.Or(err, cli.KafkaError(results[user].Err, results[user].ErrMessage))
}

func storePassword(ctx context.Context, adm *kadm.Client, user, password string) error {
	// The default mechanism is last, so that users can change their own password.
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha512, kadm.ScramSha256} {
		set := []kadm.UpsertSCRAM{{User: user, Mechanism: mechanism, Iterations: SCRAMIterations, Password: password}}
		if err := AlterUser(ctx, adm, user, nil, set); err != nil {
			return fmt.Errorf("set the %s password of user %s: %w", mechanism, user, err)
		}
	}
	return nil
}

func setUser(ctx context.Context, client *kgo.Client, cmd *cobra.Command, user, password string) error {
	// Apache Kafka does not list connections, and they serve only a note.
	request := manage.Request{Op: manage.ListConnections, User: user, Limit: 1}
	open, _ := kafkaops.Manage[manage.Page[manage.Connection]](ctx, client, request)
	err := storePassword(ctx, kadm.NewClient(client), user, password)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "set the password of user %s\n", cli.Printable(user))
	if open.Total > 0 {
		cmd.PrintErrf("note: the user has %s, and a client with the old password fails only when it connects again; "+
			"see weir connection list --of-user %s\n",
			cli.Count(open.Total, "open connection", "open connections"), cli.Printable(cli.ShellQuote(user)))
	}
	return err
}

func deleteUser(ctx context.Context, client *kgo.Client, cmd *cobra.Command, args []string) error {
	adm := kadm.NewClient(client)
	user := args[0]
	described, err := adm.DescribeUserSCRAMs(ctx, user)
	err = cmp.Or(err, cli.KafkaError(described[user].Err, described[user].ErrMessage))
	for _, credential := range described[user].CredInfos {
		err = cmp.Or(err, AlterUser(ctx, adm, user, []kadm.DeleteSCRAM{{User: user, Mechanism: credential.Mechanism}}, nil))
	}
	if err != nil {
		return fmt.Errorf("delete user %s: %w", user, err)
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "deleted user %s\n", cli.Printable(user))
	noteRemainingACLs(ctx, cmd, client, user)
	return err
}

type userRow struct {
	Name       string   `json:"name"`
	Mechanisms []string `json:"mechanisms"`
}

func (r userRow) Cells() []string { return []string{r.Name, strings.Join(r.Mechanisms, ",")} }

func listUsers(ctx context.Context, client *kgo.Client, cmd *cobra.Command, _ []string) error {
	users, err := kadm.NewClient(client).DescribeUserSCRAMs(ctx)
	if err = cmp.Or(err, users.Error()); err != nil {
		return fmt.Errorf("list users: %w", err)
	}
	var rows []userRow
	for _, user := range users.Sorted() {
		row := userRow{Name: user.User}
		for _, credential := range user.CredInfos {
			row.Mechanisms = append(row.Mechanisms, credential.Mechanism.String())
		}
		rows = append(rows, row)
	}
	return cli.PrintListing(cmd, "USER\tMECHANISMS", rows)
}
