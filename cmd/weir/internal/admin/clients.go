package admin

import (
	"cmp"

	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

func connectionCommand() *cobra.Command {
	return manageGroup("connection", "List and close the connections of clients", connectionList, connectionClose)
}

func connectionList(conn *cli.ClientOptions) *cobra.Command {
	r := &manage.Request{Op: manage.ListConnections}
	cmd := listCommandWith(conn, r, "List the connections to all brokers", connectionsText)
	cmd.Flags().BoolVar(&r.HeldBack, "held-back", false,
		"list only clients that wait for their own window, the WAL's request budget or the broker")
	cmd.Flags().StringVar(&r.Protocol, "protocol", "",
		"list only kafka, mqtt, amqp, amqp-management, sqs, mns, rocketmq or remoting")
	cmd.Flags().StringVar(&r.User, "of-user", "", "list only the connections of this `user`")
	cmd.Flags().StringVar(&r.Tenant, "tenant", "", "list only the connections of this `tenant`")
	return cmd
}

func userCell(c manage.Connection) string {
	if c.OldPassword {
		return c.User + " (old password)"
	}
	return c.User
}

// zoneCell shows a client's zone, and any that it has named in vain.
func zoneCell(c manage.Connection) string {
	if c.UnmatchedZone == "" {
		return c.Zone
	}
	return cmp.Or(c.Zone, "unknown") + " (no broker in " + c.UnmatchedZone + ")"
}

func connectionsText(rows []manage.Connection) func(io.Writer) error {
	const header = "ID\tBROKER\tPROTOCOL\tADDRESS\tUSER\tTENANT\tSINCE\tZONE\tHELD BACK\tUNREAD\tCLIENT"
	table := tableOf(header, rows, func(c manage.Connection) cells {
		unread := ""
		if c.UnreadSeconds != nil {
			unread = fmt.Sprintf("%.1fs", *c.UnreadSeconds)
		}
		return cells{
			c.ID, cli.Decimal(c.Broker), c.Protocol, c.Address, userCell(c), c.Tenant, formatMillis(c.Since),
			zoneCell(c), c.HeldBack, unread, c.Client,
		}
	})
	return func(w io.Writer) error {
		if err := table(w); err != nil {
			return err
		}
		_, err := io.WriteString(w, adviceText(rows))
		return err
	}
}

// adviceText has a paragraph for each distinct advice, because the clients of one application get the same.
func adviceText(rows []manage.Connection) string {
	var advices []string
	ids := map[string][]string{}
	for _, c := range rows {
		if c.Advice == "" {
			continue
		}
		if ids[c.Advice] == nil {
			advices = append(advices, c.Advice)
		}
		ids[c.Advice] = append(ids[c.Advice], c.ID)
	}
	var text strings.Builder
	for _, advice := range advices {
		subject := ids[advice][0] + " is"
		if others := len(ids[advice]) - 1; others > 0 {
			subject = fmt.Sprintf("%s and %d more are", ids[advice][0], others)
		}
		fmt.Fprintf(&text, "\n%s\n", cli.Printable(subject+" held back. "+advice))
	}
	return text.String()
}

func connectionClose(conn *cli.ClientOptions) *cobra.Command {
	return changeCommand(conn, &manage.Request{Op: manage.Disconnect}, "closed", &cobra.Command{
		Use: "close ID...", Short: "Disconnect clients, which may connect again",
	})
}

func sessionCommand() *cobra.Command {
	return manageGroup("session", "List and delete MQTT sessions", sessionList, sessionDelete)
}

func sessionList(conn *cli.ClientOptions) *cobra.Command {
	r := &manage.Request{Op: manage.ListSessions}
	cmd := listCommand(conn, r, "List stored MQTT sessions",
		"CLIENT\tTENANT\tSTATE\tBROKER\tEXPIRES\tIN FLIGHT\tSUBSCRIPTIONS", func(s manage.Session) cells {
			filters := strings.Join(s.Filters, ", ")
			if more := s.Subscriptions - len(s.Filters); more > 0 {
				filters += fmt.Sprintf(" and %d more", more)
			}
			return cells{
				s.Client, s.Tenant, string(s.State), ifKnown(s.Broker, cli.Decimal), ifKnown(s.Expires, formatMillis),
				cli.Decimal(s.InFlight), filters,
			}
		})
	cmd.Flags().StringVar((*string)(&r.State), "state", "", "list only connected or disconnected sessions")
	cmd.Flags().StringVar(&r.Tenant, "tenant", "", "list only the sessions of this `tenant`")
	return cmd
}

func sessionDelete(conn *cli.ClientOptions) *cobra.Command {
	r := &manage.Request{Op: manage.DeleteSession}
	cmd := changeCommand(conn, r, "deleted", &cobra.Command{
		Use: "delete CLIENT...", Short: "Disconnect MQTT clients, and delete their subscriptions and undelivered messages",
	})
	cmd.Flags().StringVar(&r.Tenant, "tenant", "", "the `tenant` of the sessions (default: your own)")
	return cmd
}
