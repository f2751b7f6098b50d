package tools

import (
	"errors"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/server"
	"github.com/weirmq/weir/cmd/weir/internal/storecheck"
	"github.com/weirmq/weir/internal/host/oshost"
)

const checkHelp = `Test whether an object store can hold weir's data. STORE is a URL or a configuration file, as for
weir server --objstore-config. Run the check where the brokers will run, and with their credentials.

The check reads the bucket's settings, races conditional writes, runs the conformance suite, and times
PUTs and GETs. It then starts a local cluster on the store, kills one broker and freezes another under
load, and verifies every record. That takes up to two minutes, and about 0.01 USD of requests on S3.

It writes only under a new random prefix, so a running cluster may use the same bucket. It removes that
prefix at the end, and also after Ctrl-C. The report contains no credentials.

Exit status:
  0    the store passes, possibly with warnings
  1    there is no verdict, for example because the store is unreachable or refuses the keys
  2    the store fails
  3    the store cannot fence, and passes only for --wal volume
  4    the store passes, but the check could not remove all that it wrote
  130  the check was interrupted`

func checkCommand(clouds server.Clouds) *cobra.Command {
	return &cobra.Command{
		Use:   "check STORE",
		Short: "Test whether a bucket can hold weir's data",
		Long:  checkHelp,
		Example: "  weir check s3://my-bucket/weir\n  weir check 's3://weir?endpoint=http://127.0.0.1:7070'\n" +
			"  weir check store.yaml",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 || args[0] == "" {
				return errors.New("name one store by its URL or configuration file, as in: weir check s3://my-bucket/weir")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return runCheck(cmd, clouds, args[0]) },
	}
}

func runCheck(cmd *cobra.Command, clouds server.Clouds, store string) error {
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	h, err := oshost.New(oshost.Config{Data: os.TempDir()}) // the check uses none of its volumes
	if err != nil {
		return err
	}
	defer h.Close(nil)
	file, err := clouds.ReadStore(h, store)
	if err != nil {
		return err
	}
	// Neither a second Ctrl-C nor a closed pipe may end the process before it has cleaned up.
	ctx, stop := signal.NotifyContext(cmd.Context(), cli.StopSignals()...)
	defer stop()
	cli.DiscardSignal(syscall.SIGPIPE)
	status, err := storecheck.Run(ctx, storecheck.Config{
		Host: h, File: file, Open: clouds.OpenWholeStore, Binary: binary, Report: cmd.OutOrStdout(),
		BudgetWait: server.DefaultLinger,
	})
	if err != nil || status == storecheck.Passed {
		return err
	}
	return &cli.ExitError{Status: int(status), Err: cli.ErrSaid}
}
