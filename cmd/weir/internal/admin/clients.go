package admin

import (
	"cmp"

	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/manage"
)

func connectionCommand() *cobra.Command {
	return manageGroup("connection", "List and close the connections of clients", connectionList, connectionClose)
}

func connectionList(conn *cli.ClientOptions) *cobra.Command {
	r := &manage.Request{Op: manage.ListConnections}
	cmd := listCommand(conn, r, "List the connections to all brokers",
		"ID\tBROKER\tPROTOCOL\tADDRESS\tUSER\tTENANT\tSINCE\tZONE\tCLIENT", func(c manage.Connection) cells {
			return cells{
				c.ID, cli.Decimal(c.Broker), c.Protocol, c.Address, c.User, c.Tenant, formatMillis(c.Since), zoneCell(c),
				c.Client,
			}
		})
	cmd.Flags().StringVar(&r.Protocol, "protocol", "",
		"list only kafka, mqtt, amqp, amqp-management, sqs, mns, rocketmq or remoting")
	cmd.Flags().StringVar(&r.User, "of-user", "", "list only the connections of this `user`")
	cmd.Flags().StringVar(&r.Tenant, "tenant", "", "list only the connections of this `tenant`")
	return cmd
}

// zoneCell shows a client's zone, and any that it has named in vain.
func zoneCell(c manage.Connection) string {
	if c.UnmatchedZone == "" {
		return c.Zone
	}
	return cmp.Or(c.Zone, "unknown") + " (no broker in " + c.UnmatchedZone + ")"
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
