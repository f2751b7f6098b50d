package admin

import (
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

func brokerForgetCommand(target *cli.AdminTarget) *cobra.Command {
	return &cobra.Command{
		Use: "forget ID", Short: "Remove a stopped broker from the cluster metadata",
		Long: `Remove a broker that has crashed or left from the cluster metadata, so that status, metrics and the
console stop listing it. Its WALs must be recovered, so no data is lost. If the broker starts again, it rejoins.

The cluster does this by itself 10 seconds after the recovery of a broker whose id it assigned, and an
hour after that of any other broker that is not also a controller.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := strconv.ParseInt(args[0], 10, 32)
			if err != nil {
				return fmt.Errorf("invalid broker id %q: expected a number; see `weir broker list`", args[0])
			}
			return withCluster(*target, func(sc *host.Scope, c *clusterClient) error {
				return c.forget(sc, cmd.OutOrStdout(), int32(id))
			})
		},
	}
}

// forgetAdvice is what to do about each refusal of ForgetBroker.
var forgetAdvice = map[metadatapb.Refusal]string{
	metadatapb.Refusal_REFUSAL_STILL_LIVE: "; stop it first",
	metadatapb.Refusal_REFUSAL_FENCED:     "; run the command again",
	metadatapb.Refusal_REFUSAL_OWED: "; wait for the recovery, which needs a broker that can reach the WAL, " +
		"or see `weir recover`",
}

func (c *clusterClient) forget(sc *host.Scope, w io.Writer, id int32) error {
	var b metadata.Broker
	var known bool
	var level metadata.Level
	c.Meta.Read(func(s *metadata.State) {
		b, known = s.Broker(id)
		level = s.Level()
	})
	switch {
	case !known:
		return fmt.Errorf("no broker with id %d; it may be forgotten already, see `weir broker list`", id)
	case level < metadata.LevelRecovery: // an older controller could not even decode the command
		return fmt.Errorf("forgetting a broker needs feature level %d, but the cluster is at level %d; "+
			"run `weir cluster upgrade`", metadata.LevelRecovery, level)
	}
	result, err := c.Meta.Propose(sc, metadata.NewCommand(&metadatapb.ForgetBroker{Broker: id, Epoch: b.Epoch}))
	if err != nil {
		return fmt.Errorf("forget broker %d: %w", id, err)
	}
	if refusal := result.GetRefusal(); refusal != metadatapb.Refusal_REFUSAL_NONE {
		return fmt.Errorf("cannot forget broker %d: %s%s", id, result.GetDetail(), forgetAdvice[refusal])
	}
	_, err = fmt.Fprintf(w, "forgot broker %d\n", id)
	return err
}
