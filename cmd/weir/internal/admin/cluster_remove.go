package admin

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// removeWait is how long a removal may take: it is two entries of the log.
const removeWait = 10 * time.Second

func clusterRemoveCommand() *cobra.Command {
	var target cli.AdminTarget
	cmd := &cobra.Command{
		Use: "remove NODE", Short: "Remove a permanently lost controller from the quorum",
		Long: `Remove a permanently lost controller from the Raft quorum.

The cluster never removes an offline controller automatically, because it cannot tell whether the disk
is lost. Removal is permanent; the node can rejoin with a new data directory. Keep the old one until
"weir recover --cluster ADDR" lists no WAL of that node, because the WAL may be inside it. A controller
that is still reachable cannot be removed: stop its node first, if a majority remains without it.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			node, err := strconv.ParseInt(args[0], 10, 32)
			if err != nil {
				return fmt.Errorf("invalid node id %q", args[0])
			}
			removed, err := cli.WithControllers(target, func(sc *host.Scope, h host.Host) ([]api.Member, error) {
				return removeLost(sc, h, target.Addr, int32(node))
			})
			for _, m := range removed {
				fmt.Fprintf(cmd.OutOrStdout(), "removed the controller of node %d at %s\n", m.Node, m.Addr)
			}
			return err
		},
	}
	target.Flags(cmd.Flags(), cli.DefaultClusterAddr)
	return cmd
}

// removeLost removes the controllers of a node that do not answer, and returns those that it did.
func removeLost(sc *host.Scope, h host.Host, addr string, node int32) ([]api.Member, error) {
	var first *api.StatusAnswer
	var answers []*api.StatusAnswer
	// Only the leader's list of members is current. By another, a controller could seem to be none, or to be running.
	err := awaitLeader(sc, h, func() (err error) {
		first, answers, err = askAll(sc, h, addr)
		if err == nil && !first.Leads && leaderAmong(answers) == nil {
			return errNoLeader
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	lost, err := lostOf(first.Members, answers, node)
	if err != nil {
		return nil, err
	}
	// Who removes a controller speaks as a node of the cluster.
	pool := rpc.NewPool(sc, h, rpc.PoolConfig{Identity: rpc.Identity{Cluster: first.Cluster, Node: -1}})
	var removed []api.Member
	for _, m := range lost {
		if err := leave(sc, h, pool, first, m.ID); err != nil {
			return removed, fmt.Errorf("remove the controller of node %d at %s: %w", m.Node, m.Addr, err)
		}
		removed = append(removed, m)
	}
	return removed, nil
}

// lostOf picks the members of a node that gave no answer.
func lostOf(members []api.Member, answers []*api.StatusAnswer, node int32) (lost []api.Member, err error) {
	known := false
	for i, m := range members {
		if m.Node != node {
			continue
		}
		known = true
		if answers[i] == nil {
			lost = append(lost, m)
		}
	}
	switch {
	case !known:
		return nil, fmt.Errorf("node %d is not a controller of this cluster; for a broker, use `weir broker forget`", node)
	case len(lost) == 0:
		return nil, fmt.Errorf("the controller on node %d is still running; stop that node first", node)
	}
	return lost, nil
}

// leave asks whoever leads to remove a member.
func leave(sc *host.Scope, h host.Host, pool *rpc.Pool, first *api.StatusAnswer, id uint64) error {
	until := h.Now().Add(removeWait)
	addrs := []string{first.Leader.Addr}
	for _, m := range first.Members {
		addrs = append(addrs, m.Addr)
	}
	last := errors.New("no controller leader")
	for i := 0; h.Now() < until; i++ {
		addr := addrs[i%len(addrs)]
		if addr == "" {
			continue
		}
		_, err := pool.Call(sc, addr, api.Leave, api.EncodeID(id), removeWait)
		if err == nil {
			return nil
		}
		last = err
		if hint, ok := api.HintOf(err); ok && hint.Addr != "" {
			addrs[0], i = hint.Addr, -1
		}
		if err := h.Sleep(sc, 100*time.Millisecond); err != nil {
			return err
		}
	}
	return last
}
