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
	"github.com/spf13/pflag"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/devrun"
	"github.com/weirmq/weir/cmd/weir/localcluster"
	"github.com/weirmq/weir/sim/run"
)

const devRunHelp = `Start a local cluster, run a command such as a test suite against it, and inject faults.
Brokers are killed, get termination notices or fall silent, partitions move, consumer groups rebalance,
and requests and responses are lost. The command's own requests set the faults off, from the first that sends
a message or asks for one. With --seeds, the command runs on a new cluster for each seed, until it fails.

A seed repeats its faults, but not their timing. The same faults are due after the same numbers of requests,
but one may hit another broker, or be skipped while the cluster still recovers from an earlier one. A failure
may therefore need a few runs to show again.

The command finds the cluster in its environment:

  KAFKA_BOOTSTRAP_SERVERS, WEIR_BROKER   the Kafka addresses, as host:port,host:port
  WEIRTEST_AMQP, WEIRTEST_MQTT           the same for the other protocols; also _SQS, _MNS, _ROCKETMQ, _REMOTING
  AWS_ENDPOINT_URL_SQS                   the URL of the first SQS address
  WEIRTEST_CONTROL                       a URL: POST to /heal below it ends the faults and waits for the
                                         cluster, and POST to /resume begins the next test, whose set-up
                                         has no faults

When the command has ended, weir prints the timeline of the faults, removes the cluster, and exits with the
command's status. The status is 125 if the cluster did not start, and 127 if there is no such command.
The cluster is in a temporary directory. To keep its data and logs, name a new directory with --dir.`

func devRunCommand(dir *string) *cobra.Command {
	cfg := devrun.Config{Spec: localcluster.Spec{Controllers: 1, Separate: true, NoGossip: true}}
	var settings, without []string
	var wal, seeds string
	var seed uint64
	cmd := &cobra.Command{
		Use:     "run [--seed N | --seeds A..B] -- COMMAND [ARGUMENT...]",
		Short:   "Run a command against a local cluster that fails as a seed decides",
		Long:    devRunHelp,
		Example: "  weir dev run --seed 7 -- pytest\n  weir dev run --seeds 1..10 --without silences -- mvn test",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) == 0 {
				return errors.New("name the command to run, as in: weir dev run --seed 7 -- pytest")
			}
			cfg.Command = args
			cfg.Report = cmd.ErrOrStderr()
			chosen, err := chooseDevSeeds(cmd.Flags(), seed, seeds)
			if err != nil {
				return err
			}
			cfg.FirstSeed = chosen.First
			cfg.LastSeed = chosen.Last
			cfg.Repeat = func(seed uint64) []string { return repeatDevRun(cmd.Flags(), seed, args) }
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
	f.Uint64Var(&seed, "seed", 0, "number that chooses the faults (default: a random one)")
	f.StringVar(&seeds, "seeds", "", "range of seeds to run until the command fails, such as 1..10")
	f.StringSliceVar(&without, "without", nil, "faults to leave out: "+strings.Join(devrun.KindNames(), ", "))
	f.DurationVar(&cfg.LongestOutage, "longest-outage", 5*time.Second, "longest time for which a broker is away or silent")
	f.IntVar(&cfg.Spec.Brokers, "brokers", 3, "number of brokers")
	f.StringVar(&wal, "wal", "", "WAL storage of the brokers: volume (the default) or object")
	f.StringArrayVar(&settings, "set", nil, "name=value setting for all nodes (repeatable)")
	return cmd
}

func chooseDevSeeds(flags *pflag.FlagSet, seed uint64, seeds string) (run.Range, error) {
	switch {
	case flags.Changed("seed") && flags.Changed("seeds"):
		return run.Range{}, errors.New("--seed and --seeds both choose the faults; give only one of them")
	case flags.Changed("seeds"):
		return run.ParseRange(strings.Replace(seeds, "-", "..", 1)) // WEIRTEST_SEED has the form 1-10
	case !flags.Changed("seed"):
		seed = 1 + rand.Uint64N(1_000_000)
	}
	return run.Range{First: seed, Last: seed}, nil
}

// repeatDevRun returns the command line that has the same faults. It leaves out --dir, which is no longer new.
func repeatDevRun(flags *pflag.FlagSet, seed uint64, command []string) []string {
	line := []string{os.Args[0], "dev", "run", "--seed", fmt.Sprint(seed)}
	flags.Visit(func(f *pflag.Flag) {
		values := []string{f.Value.String()}
		if list, isList := f.Value.(pflag.SliceValue); isList {
			values = list.GetSlice()
		}
		for _, value := range values {
			if f.Name != "seed" && f.Name != "seeds" && f.Name != "dir" {
				line = append(line, "--"+f.Name, value)
			}
		}
	})
	return slices.Concat(line, []string{"--"}, command)
}
