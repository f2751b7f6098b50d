package tools

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/sim/run"
)

func simWorldsCommand() *cobra.Command {
	var worlds run.SmallWorlds
	var log, child, list, gaps bool
	cmd := &cobra.Command{
		Use:   "worlds [NAME]",
		Short: "Check service in small worlds, with one fault at each step",
		Long: `Run a short scenario of each protocol without faults, and then again with one event at each of its steps: a
crash, a pause, a cut, a spot notice, a move, a store error or a failed internal call. Clients that the event
does not touch must notice nothing, and the others must be served within the documented bound.
Kafka also runs under load, and with a second event inside a move, a drain or a recovery. With the default
seed, no round trip may take over 100 ms longer than the longest that is on record for its kind of event.

A world's name is SCENARIO/WAL/EVENT/STEP. Give its start to select several, and * for any text in a part.
There are tens of thousands, and several run in a second.

  weir sim worlds --every 100                     a sample of all
  weir sim worlds amqp/object/crash-leader        each step of one event
  weir sim worlds '*/volume/move-leader'          one event in each scenario`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if worlds.Every < 1 || worlds.Offset < 0 {
				return errors.New("--every must be at least 1, and --offset at least 0")
			}
			if len(args) > 0 {
				worlds.Name = args[0]
			}
			if log {
				worlds.Log = cmd.ErrOrStderr()
			}
			if list {
				return listSetups(cmd.OutOrStdout(), worlds)
			}
			if gaps {
				worlds.Gaps = cmd.OutOrStdout()
			}
			if child {
				return said(reportFirstFailure(cmd.OutOrStdout(), worlds))
			}
			return said(reportFailures(cmd.OutOrStdout(), worlds))
		},
	}
	flags := cmd.Flags()
	flags.Uint64Var(&worlds.Seed, "seed", 1, "seed of the latencies and of the order of tasks")
	flags.IntVar(&worlds.Every, "every", 1, "run only every nth world that has an event")
	flags.IntVar(&worlds.Offset, "offset", 0, "shift the sample of --every, so that several processes share the worlds")
	flags.BoolVar(&log, "log", false, "print the logs of the nodes")
	flags.BoolVar(&child, "json", false, "stop at the first failure, and print the result as JSON")
	flags.BoolVar(&list, "list", false, "list each SCENARIO/WAL after its protocol, kafka or other, and run nothing")
	flags.BoolVar(&gaps, "gaps", false, "print the longest round trips in ms, instead of comparing them with the table")
	cmd.MarkFlagsMutuallyExclusive("list", "gaps", "json")
	return cmd
}

func listSetups(out io.Writer, worlds run.SmallWorlds) error {
	kafka, others := worlds.Setups()
	var lines []string
	for _, name := range kafka {
		lines = append(lines, "kafka "+name)
	}
	for _, name := range others {
		lines = append(lines, "other "+name)
	}
	if len(lines) == 0 {
		return fmt.Errorf("%q selects no scenario; leave the name out to list all", worlds.Name)
	}
	_, err := fmt.Fprintln(out, strings.Join(lines, "\n"))
	return err
}

func reportFailures(out io.Writer, worlds run.SmallWorlds) (passed bool, _ error) {
	failures := 0
	result, err := worlds.Run(func(failure error) bool {
		failures++
		_, err := fmt.Fprintf(out, "%v\n\n", failure)
		return err == nil
	})
	if err != nil {
		return false, err
	}
	if failures > 0 {
		_, err = fmt.Fprintf(out, "FAIL: %d of %d small worlds\n", failures, result.Ops)
		return false, err
	}
	_, err = fmt.Fprintf(out, "PASS: %d small worlds\n", result.Ops)
	return true, err
}

func reportFirstFailure(out io.Writer, worlds run.SmallWorlds) (passed bool, _ error) {
	result, err := worlds.Run(func(error) bool { return false })
	if err != nil {
		return false, err
	}
	return result.OK(), json.NewEncoder(out).Encode(result)
}
