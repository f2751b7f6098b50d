package tools

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/devdemo"
)

const devDemoHelp = `Run a local cluster with traffic that rises and falls. The autoscaler adds and removes spot
brokers, and one of them is lost at each interval, by a kill and after a termination notice in turn. Each line of
the output is an event, with the pause that the producer saw and the count of records that a consumer has verified.

The cluster listens on free loopback ports, and keeps its data in a temporary directory that Ctrl-C removes.
To keep the data and logs, name a new directory with --dir. The exit status is 1 if a record was lost.`

func devDemoCommand(dir *string) *cobra.Command {
	var cfg devdemo.Config
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Watch a local cluster follow its traffic and lose spot brokers",
		Long:  devDemoHelp,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if cfg.Duration < 0 {
				return errors.New("--duration must not be negative; 0 runs until Ctrl-C")
			}
			if cfg.LossEvery <= 0 {
				return errors.New("--loss-every must be above 0")
			}
			if cfg.Binary, err = os.Executable(); err != nil {
				return fmt.Errorf("locate the weir executable: %w", err)
			}
			if cmd.Flags().Changed("dir") {
				cfg.Dir = *dir
			}
			cfg.Out = cmd.OutOrStdout()
			// A second Ctrl-C is caught too, because it would leave the directory behind. SIGPIPE means that nobody watches.
			ctx, stop := signal.NotifyContext(cmd.Context(), append(cli.StopSignals(), syscall.SIGPIPE)...)
			defer stop()
			return devdemo.Run(ctx, cfg)
		},
	}
	cmd.Flags().DurationVar(&cfg.Duration, "duration", 0, "stop after this long (0: run until Ctrl-C)")
	cmd.Flags().DurationVar(&cfg.LossEvery, "loss-every", 30*time.Second, "time between two losses of a spot broker")
	return cmd
}
