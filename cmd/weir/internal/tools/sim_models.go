package tools

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/sim/run"
)

func simModelsCommand() *cobra.Command {
	var out string
	var story bool
	cmd := &cobra.Command{
		Use:   "models [NAME…]",
		Short: "Model-check the protocol",
		Long: `Explore every state of small models of the protocol. With all rules enabled, no invariant may fail.
With a rule disabled, the search stops at the shortest counterexample, which shows why the rule is
needed; --story prints it.

  weir sim models --story lease`,
		RunE: func(cmd *cobra.Command, args []string) error {
			var failed error
			f, err := run.Models(args, func(row run.ModelClaim) {
				failed = errors.Join(failed, row.Write(cmd.OutOrStdout(), story))
			})
			if err = errors.Join(err, failed); err != nil {
				return err
			}
			f.Command = commandLine()
			if out != "" {
				if err := run.WriteJSON(out, run.ModelsJSON, f); err != nil {
					return err
				}
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%d models, %d claims contradicted, %.1f s\n",
				len(f.Models), f.Wrong, f.Wall)
			return said(f.Wrong == 0, err)
		},
	}
	cmd.Flags().BoolVar(&story, "story", false, "print each counterexample, one step per line")
	cmd.Flags().StringVar(&out, "out", "", "write models.json to this directory for the report")
	return cmd
}
