package admin

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

// standaloneAction is what a command of the cluster port does in place of its work when it finds a standalone server.
type standaloneAction func(*cobra.Command, *cli.ServerStatus) error

// The actions of the subcommands of weir cluster and weir broker.
var (
	standaloneCluster = map[string]standaloneAction{
		"status":  showStandaloneStatus,
		"explain": doesNotApply("it is the only broker, so it neither moves partitions nor scales"),
		"unpin":   doesNotApply("it is the only broker, so no balancer moves its partitions"),
		"remove":  doesNotApply("it is its own only controller, so there is no other to remove"),
		"upgrade": doesNotApply("it raises its feature level at each start, unless --max-feature-level holds it"),
	}
	standaloneBroker = map[string]standaloneAction{
		"list":   listStandaloneBroker,
		"drain":  doesNotApply("no other broker could take its partitions; Ctrl-C or SIGTERM stops it cleanly"),
		"fence":  doesNotApply("no other broker could take its partitions; Ctrl-C or SIGTERM stops it cleanly"),
		"forget": doesNotApply("it is the only broker, and it is running"),
	}
)

func doesNotApply(reason string) standaloneAction {
	return func(cmd *cobra.Command, _ *cli.ServerStatus) error {
		return fmt.Errorf("%s %s does not apply to a standalone server: %s", cmd.Parent().Name(), cmd.Name(), reason)
	}
}

// serveStandalone lets the subcommands of group find a standalone server on its HTTP port.
func serveStandalone(group *cobra.Command, actions map[string]standaloneAction) {
	var server cli.HTTPTarget
	server.Flags(group.PersistentFlags())
	group.PersistentFlags().Lookup("http").Usage = "--http address of a standalone server, which is asked if no " +
		"controller responds; prefix it with https:// for TLS"
	for _, sub := range group.Commands() {
		onCluster, onStandalone := sub.RunE, actions[sub.Name()]
		sub.RunE = func(cmd *cobra.Command, args []string) error {
			return runOnEither(cmd, server, func() error { return onCluster(cmd, args) }, onStandalone)
		}
	}
}

// runOnEither asks the controller first, so that a standalone server never stands in for a cluster that responds. If
// the user gave only one of the two addresses, the default of the other is not tried: it may belong to anything.
func runOnEither(
	cmd *cobra.Command, server cli.HTTPTarget, onCluster func() error, onStandalone standaloneAction,
) error {
	flags := cmd.Flags()
	onlyCluster := flags.Changed("cluster") && !flags.Changed("http") || server.Addr == ""
	onlyServer := flags.Changed("http") && !flags.Changed("cluster") || flags.Lookup("cluster").Value.String() == ""
	var clusterErr error
	if onlyCluster || !onlyServer {
		clusterErr = onCluster()
		if !errors.Is(clusterErr, cli.ErrNoController) {
			return clusterErr
		}
		if onlyCluster {
			return fmt.Errorf("%w. For a standalone server, give its --http address instead", clusterErr)
		}
	}
	status, err := cli.AskServer(cmd.Context(), server)
	switch {
	case errors.Is(err, cli.ErrNoHTTPServer):
		err = fmt.Errorf("%w; is `weir server` running there? (--http)", err)
	case err == nil && status.Standalone:
		return onStandalone(cmd, status)
	case err == nil:
		err = fmt.Errorf("it is a node of a cluster; set --cluster to one of its controllers: %s",
			cli.Printable(strings.Join(status.Controllers, " or ")))
	}
	err = fmt.Errorf("look for a standalone server at %s: %w", server.Addr, err)
	return cli.ConnectError{Err: errors.Join(clusterErr, err)}
}

func listStandaloneBroker(cmd *cobra.Command, status *cli.ServerStatus) error {
	rows := []brokerRow{brokerRowOf(status.Broker)}
	return cli.PrintResult(cmd, brokersJSON(rows), func(w io.Writer) error { return printBrokers(w, rows) })
}

// showStandaloneStatus has the JSON, the problems and the exit status of a cluster with one node.
func showStandaloneStatus(cmd *cobra.Command, status *cli.ServerStatus) error {
	b := status.Broker
	view := &clusterView{
		Cluster: status.Cluster, Standalone: true, Leader: b.ID, Level: status.Level,
		Nodes: []NodeView{{
			Node: b.ID, Roles: "controller+broker", Kafka: b.Kafka, Rack: b.Rack, Answers: true, Epoch: &b.Epoch,
			State: b.State, Open: new(uint32(b.Partitions)),
		}},
	}
	asJSON, err := cmd.Flags().GetBool("json")
	if err != nil {
		return err
	}
	return diagnose(view, []nodeReport{{Report: status.Health}}).write(cmd.OutOrStdout(), asJSON)
}

// printStandalone leaves out the columns about Raft, leases and gossip, which a standalone server does not use.
func (v *clusterView) printStandalone(w io.Writer) error {
	if _, err := fmt.Fprintf(w, "cluster %s  standalone server  feature level %d\n", v.Cluster, v.Level); err != nil {
		return err
	}
	return tableOf("NODE\tROLES\tKAFKA\tRACK\tEPOCH\tSTATE\tPARTITIONS", v.Nodes, func(n NodeView) cells {
		return cells{cli.Decimal(n.Node), n.Roles, n.Kafka, n.Rack, orDash(n.Epoch), n.State, orDash(n.Open)}
	})(w)
}
