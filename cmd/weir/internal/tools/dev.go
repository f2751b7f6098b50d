package tools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/localcluster"
)

func devCommand() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a local cluster and inject failures",
		Long: `Run a local cluster for development and testing: one process per node, on loopback addresses.

  weir dev demo                  watch a cluster follow its traffic and lose spot brokers
  weir dev up                    run three controller-and-broker nodes until Ctrl-C
  weir dev up --scale 1..6       let the autoscaler run one to six brokers instead
  weir dev up --zones 3          put the nodes in three availability zones
  weir dev status                show the state of each node
  weir dev kill 2                send SIGKILL; "start 2" restarts the node
  weir dev pause 2               send SIGSTOP; "resume 2" continues it
  weir dev stop 2                send SIGTERM: the node drains and exits
  weir dev notice 2              simulate a spot termination notice
  weir dev cut 1 2               block traffic between two nodes; --one-way: only from 1 to 2
  weir dev heal                  restore all traffic
  weir dev down                  shut down all nodes gracefully
  weir dev run --seed 7 -- CMD   run a command, such as a test suite, against a cluster that fails`,
	}
	cmd.PersistentFlags().StringVar(&dir, "dir", "weir-dev", "cluster directory")
	cmd.AddCommand(devUpCommand(&dir), devStatusCommand(&dir), devCutCommand(&dir), devDownCommand(&dir),
		devRunCommand(&dir), devDemoCommand(&dir),
		devOrder(&dir, "heal", "", "Restore all blocked traffic"),
		devOrder(&dir, "kill", " NODE", "Kill a node (SIGKILL)"),
		devOrder(&dir, "pause", " NODE", "Pause a node (SIGSTOP)"),
		devOrder(&dir, "resume", " NODE", "Resume a paused node"),
		devOrder(&dir, "stop", " NODE", "Drain and stop a node (SIGTERM)"),
		devOrder(&dir, "notice", " NODE", "Send a termination notice to a node"),
		devOrder(&dir, "start", " NODE", "Start a stopped node and wait until it is ready"))
	return cmd
}

// devOrder is a command that hands an order to the process of `weir dev up`.
func devOrder(dir *string, verb, object, short string) *cobra.Command {
	return &cobra.Command{
		Use: verb + object, Short: short, Args: cobra.ExactArgs(strings.Count(object, " ")),
		RunE: func(cmd *cobra.Command, args []string) error {
			return tellDev(cmd, *dir, append([]string{verb}, args...)...)
		},
	}
}

func tellDev(cmd *cobra.Command, dir string, words ...string) error {
	ctx, cancel := cli.Interrupted(cmd)
	defer cancel()
	said, err := localcluster.Order(ctx, dir, words...)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), said)
	return err
}

func devCutCommand(dir *string) *cobra.Command {
	var oneWay bool
	cmd := &cobra.Command{
		Use:   "cut A B",
		Short: "Block traffic between two nodes",
		Long: `Block traffic between two nodes until "weir dev heal". Connections hang; they are not refused or reset.
With --one-way, only traffic from A to B is blocked. A and B are node ids, or "clients" if the cluster
was started with --client-proxies.`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			verb := "cut"
			if oneWay {
				verb = "cut-one-way"
			}
			return tellDev(cmd, *dir, verb, args[0], args[1])
		},
	}
	cmd.Flags().BoolVar(&oneWay, "one-way", false, "block only traffic from A to B")
	return cmd
}

func devStatusCommand(dir *string) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "status", Short: "Show the state of each node", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := cli.Interrupted(cmd)
			defer cancel()
			r, err := localcluster.Ask(ctx, *dir)
			if err != nil {
				return withLeftovers(*dir, err)
			}
			if asJSON {
				enc := json.NewEncoder(cmd.OutOrStdout())
				enc.SetIndent("", "  ")
				return enc.Encode(r)
			}
			return errors.Join(devTable(cmd.OutOrStdout(), r.Nodes), devLinks(cmd.OutOrStdout(), r.Rules))
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// withLeftovers adds to an error which processes live on although nobody owns them.
func withLeftovers(dir string, err error) error {
	state, e := localcluster.ReadState(dir)
	if e != nil || !errors.Is(err, localcluster.ErrNotUp) {
		return err
	}
	var left []string
	for _, n := range localcluster.Leftovers(state) {
		left = append(left, fmt.Sprintf("node %d is process %d", n.ID, n.PID))
	}
	if len(left) == 0 {
		return err
	}
	return fmt.Errorf("%w; its nodes are still running: %s; kill them with `weir dev down --dir %s`",
		err, strings.Join(left, ", "), dir)
}

func devDownCommand(dir *string) *cobra.Command {
	return &cobra.Command{
		Use: "down", Short: "Shut down all nodes gracefully", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			err := tellDev(cmd, *dir, "down")
			if !errors.Is(err, localcluster.ErrNotUp) {
				return err
			}
			state, e := localcluster.ReadState(*dir)
			if e != nil {
				return err
			}
			n, e := localcluster.EndLeftovers(state)
			if e == nil && n > 0 {
				_, e = fmt.Fprintf(cmd.OutOrStdout(), "killed %d orphaned nodes\n", n)
				return e
			}
			return errors.Join(e, err)
		},
	}
}

// devTable prints one line a node.
func devTable(w io.Writer, nodes []localcluster.Status) error {
	t := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	header := "NODE\tROLES\tSTATE\tPID\tKAFKA\tCLUSTER\tHTTP\tDATA"
	if len(nodes) > 0 && nodes[0].Zone != "" {
		header = strings.Replace(header, "ROLES", "ZONE\tROLES", 1)
	}
	fmt.Fprintln(t, header)
	for _, n := range nodes {
		id, pid, state := "-", "-", string(n.Phase)
		if n.ID != 0 {
			id = strconv.Itoa(n.ID)
		}
		if n.Instance != "" && n.Spot {
			n.Roles += " (spot)"
		} else if n.Instance != "" {
			n.Roles += " (on-demand)"
		}
		if n.PID != 0 {
			pid = strconv.Itoa(n.PID)
		}
		if n.Phase == localcluster.Ended {
			state += " (" + n.How + ")"
		}
		row := []string{id, n.Roles, state, pid, none(n.Kafka), n.Cluster, n.HTTP, n.Data}
		if n.Zone != "" {
			row = slices.Insert(row, 1, n.Zone)
		}
		fmt.Fprintln(t, strings.Join(row, "\t"))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	return devListeners(w, nodes)
}

// devListeners prints the addresses of the protocols besides Kafka's.
func devListeners(w io.Writer, nodes []localcluster.Status) error {
	for _, protocol := range localcluster.Protocols() {
		var addrs []string
		for _, n := range nodes {
			if addr := n.Addr(protocol); addr != "" && n.Instance == "" { // the fleet is behind node 1's address
				addrs = append(addrs, addr)
			}
		}
		if len(addrs) == 0 {
			continue
		}
		if _, err := fmt.Fprintf(w, "%s: %s\n", protocol, strings.Join(addrs, ", ")); err != nil {
			return err
		}
	}
	return nil
}

func none(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

func devLinks(w io.Writer, rules []string) error {
	if len(rules) == 0 {
		return nil
	}
	_, err := fmt.Fprintf(w, "\nblocked: %s\n", strings.Join(rules, "; "))
	return err
}

// upIn reports whether a cluster runs in dir.
func upIn(ctx context.Context, dir string) bool {
	_, err := localcluster.Ask(ctx, dir)
	return err == nil
}
