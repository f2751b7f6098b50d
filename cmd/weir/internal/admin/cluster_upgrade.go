package admin

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/rpc"
)

func clusterUpgradeCommand() *cobra.Command {
	var target cli.AdminTarget
	cmd := &cobra.Command{
		Use: "upgrade", Short: "Raise the cluster's feature level after upgrading every node",
		Long: `Raise the cluster's feature level to the newest one that this binary supports.

Every controller must be reachable, and every controller and live broker must support the level.
Otherwise the command names the nodes that do not, and changes nothing. It waits up to a minute
for the leases of crashed brokers to end.

This cannot be undone: older releases can no longer join the cluster or read its data.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var before uint32
			err := withLeader(target, func(view *clusterView, call leaderCall) error {
				before = view.Level
				return explainUpgrade(requestUpgrade(call))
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
	target.Flags(cmd.Flags(), cli.DefaultClusterAddr)
	return cmd
}

// upgradeWait is how long the command repeats a request that the leader cannot grant yet.
const upgradeWait = time.Minute

func requestUpgrade(call leaderCall) error {
	request := api.UpgradeRequest{Level: uint32(metadata.LevelNewest)}.Encode()
	for until := time.Now().Add(upgradeWait); ; time.Sleep(250 * time.Millisecond) {
		_, err := call(api.Upgrade, request)
		status, refused := errors.AsType[*rpc.Status](err)
		if !refused || status.Code != api.CodeNotYet || time.Now().After(until) {
			return err
		}
	}
}

// explainUpgrade turns the error of an Upgrade request into one that tells the operator what to do.
func explainUpgrade(err error) error {
	const advice = "run this release on every node, without --max-feature-level, and retry"
	var status *rpc.Status
	refused := errors.As(err, &status)
	switch {
	case err == nil:
		return nil
	case refused && status.Code == api.CodeInvalid:
		return fmt.Errorf("%s; %s", strings.TrimPrefix(status.Text, "controller: "), advice)
	case refused && status.Code == api.CodeNotYet:
		return fmt.Errorf("%s; look in that node's log, and retry", strings.TrimPrefix(status.Text, "controller: "))
	case refused && status.Code == rpc.CodeNoMethod: // the leader predates feature levels
		return errors.New("the controller leader runs version 0.1.0; " + advice)
	case api.Definite(err):
		return fmt.Errorf("%w (%w)", errNoLeader, err)
	}
	return fmt.Errorf("%w; the level may have been raised, run the command again", err)
}

// reportedLevel interprets a level in a controller's status. Releases that report none are at the base level.
func reportedLevel(field uint32) uint32 { return max(field, uint32(metadata.LevelBase)) }
