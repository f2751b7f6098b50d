package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/rpc"
)

// upgradeWait bounds the search for the controller leader, and each request to it.
const upgradeWait = 15 * time.Second

var errNoLeader = errors.New("no controller leader; check the quorum with weir cluster status")

func clusterUpgradeCommand() *cobra.Command {
	var addr string
	cmd := &cobra.Command{
		Use: "upgrade", Short: "Raise the cluster's feature level after upgrading every node",
		Long: `Raise the cluster's feature level to the newest one that this binary supports.

Every controller must be reachable, and every controller and live broker must support the level.
Otherwise the command names the nodes that do not, and changes nothing.

This cannot be undone: older releases can no longer join the cluster or read its data.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			before, err := withControllers(func(sc *host.Scope, h host.Host) (uint32, error) {
				return upgradeCluster(sc, h, addr)
			})
			if err != nil {
				return fmt.Errorf("raise the feature level to %d: %w", metadata.LevelNewest, err)
			}
			outcome := fmt.Sprintf("raised the feature level from %d to %d", before, metadata.LevelNewest)
			if before >= uint32(metadata.LevelNewest) {
				outcome = fmt.Sprintf("the cluster is already at feature level %d", before)
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), outcome)
			return err
		},
	}
	cmd.Flags().StringVar(&addr, "cluster", "127.0.0.1:9192", "--cluster-listen address of any controller")
	return cmd
}

// upgradeCluster raises the feature level, waiting out an election, and returns the previous level.
func upgradeCluster(sc *host.Scope, h host.Host, addr string) (uint32, error) {
	for until := h.Now().Add(upgradeWait); ; {
		before, err := tryUpgrade(sc, h, addr)
		if !errors.Is(err, errNoLeader) || h.Now() >= until {
			return before, err
		}
		if err := h.Sleep(sc, 500*time.Millisecond); err != nil {
			return 0, err
		}
	}
}

func tryUpgrade(sc *host.Scope, h host.Host, addr string) (uint32, error) {
	first, answers, err := askAll(sc, h, addr)
	if err != nil {
		return 0, err
	}
	view := viewOf(first, answers)
	pool := rpc.NewPool(sc, h, rpc.PoolConfig{Identity: rpc.Identity{Cluster: first.Cluster, Node: -1}})
	for _, a := range answers {
		if a == nil || !a.Leads || a.Leader.Term != view.Term {
			continue
		}
		request := api.UpgradeRequest{Level: uint32(metadata.LevelNewest)}
		_, err := pool.Call(sc, a.Self.Addr, api.Upgrade, request.Encode(), upgradeWait)
		return view.Level, explainUpgrade(err, view)
	}
	return 0, errNoLeader
}

// explainUpgrade turns the error of an Upgrade request into one that tells the operator what to do.
func explainUpgrade(err error, view *clusterView) error {
	const advice = "run this release on every node, without --max-feature-level, and retry"
	var status *rpc.Status
	refused := errors.As(err, &status)
	switch {
	case err == nil:
		return nil
	case refused && status.Code == api.CodeInvalid:
		return fmt.Errorf("%s; %s", strings.TrimPrefix(status.Text, "controller: "), advice)
	case refused && status.Code == rpc.CodeNoMethod: // the leader predates feature levels
		var faults []string
		for _, n := range view.Nodes {
			if n.MaxLevel != nil && *n.MaxLevel < uint32(metadata.LevelNewest) {
				faults = append(faults, fmt.Sprintf("controller %d supports only level %d", n.Node, *n.MaxLevel))
			}
		}
		return errors.New(strings.Join(append(faults, advice), "; "))
	case api.Definite(err):
		return fmt.Errorf("%w (%w)", errNoLeader, err)
	}
	return fmt.Errorf("%w; the level may have been raised, run the command again", err)
}

// reportedLevel interprets a level in a controller's status. Releases that report none are at the base level.
func reportedLevel(field uint32) uint32 { return max(field, uint32(metadata.LevelBase)) }
