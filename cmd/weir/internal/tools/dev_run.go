package tools

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/devrun"
	"github.com/weirmq/weir/localcluster"
)

const devRunHelp = `Start a local cluster, run a command such as a test suite against it, and inject faults meanwhile: brokers
are killed, get termination notices or fall silent, partitions move, and responses are lost. The command's
own requests set the faults off.

A seed always has the same faults after the same numbers of requests, but the timing is real and does not
repeat. A failure may therefore need a few runs to show again.

The command finds the cluster in its environment:

  KAFKA_BOOTSTRAP_SERVERS, WEIR_BROKER   the Kafka addresses, as host:port,host:port
  WEIRTEST_AMQP, WEIRTEST_MQTT           the same for the other protocols; also _SQS, _MNS, _ROCKETMQ, _REMOTING
  AWS_ENDPOINT_URL_SQS                   the URL of the first SQS address
  WEIRTEST_CONTROL                       a URL: POST to /heal below it ends the faults and waits for the
                                         cluster, and POST to /resume lets them go on

When the command has ended, weir prints the timeline of the faults, removes the cluster, and exits with the
command's status. The status is 125 if the cluster did not start, and 127 if there is no such command.
With --dir, which must be new, the data and the logs of the nodes stay there.`

func devRunCommand(dir *string) *cobra.Command {
	cfg := devrun.Config{Spec: localcluster.Spec{Controllers: 1, Separate: true, NoGossip: true}}
	var settings, without []string
	var wal string
	cmd := &cobra.Command{
		Use:     "run [--seed N] -- COMMAND [ARGUMENT...]",
		Short:   "Run a command against a local cluster that fails as a seed decides",
		Long:    devRunHelp,
		Example: "  weir dev run --seed 7 -- pytest\n  weir dev run --seed 7 --without silences -- mvn test",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) == 0 {
				return errors.New("name the command to run, as in: weir dev run --seed 7 -- pytest")
			}
			cfg.Command = args
			cfg.Report = cmd.ErrOrStderr()
			cfg.Repeat = os.Args
			if !cmd.Flags().Changed("seed") {
				cfg.Seed = 1 + rand.Uint64N(1_000_000)
				at := slices.Index(os.Args, cmd.Name()) + 1
				cfg.Repeat = slices.Insert(slices.Clone(os.Args), at, "--seed", fmt.Sprint(cfg.Seed))
			}
			if cmd.Flags().Changed("dir") {
				cfg.Spec.Dir = *dir
			}
			cfg.Kinds, err = devrun.KindsWithout(without)
			if err := errors.Join(err, settle(&cfg.Spec, settings)); err != nil {
				return err
			}
			if err := chooseDevWAL(&cfg.Spec, wal); err != nil {
				return err
			}
			status, err := devrun.Run(cmd.Context(), cfg)
			if status == 0 {
				return err
			}
			if err == nil {
				err = cli.ErrSaid
			}
			return &cli.ExitError{Status: status, Err: err}
		},
	}
	f := cmd.Flags()
	f.SetInterspersed(false) // what follows the command's name is the command's
	f.Uint64Var(&cfg.Seed, "seed", 0, "number that chooses the faults (default: a random one)")
	f.StringSliceVar(&without, "without", nil, "faults to leave out: "+strings.Join(devrun.KindNames(), ", "))
	f.DurationVar(&cfg.LongestOutage, "longest-outage", 5*time.Second, "longest time for which a broker is away or silent")
	f.IntVar(&cfg.Spec.Brokers, "brokers", 3, "number of brokers")
	f.StringVar(&wal, "wal", "", "WAL storage of the brokers: volume (the default) or object")
	f.StringArrayVar(&settings, "set", nil, "name=value setting for all nodes (repeatable)")
	return cmd
}
