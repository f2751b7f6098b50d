package cli

import (
	"errors"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/internal/host"
)

// PrepareRoot gives the commands below root their common behaviour: profiles, units in flags, escaped output, signal
// handling, suggestions and the checks of flags and variables. The caller adds all commands first, and prints their
// errors.
func PrepareRoot(root *cobra.Command) {
	root.SilenceUsage, root.SilenceErrors = true, true
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		surviveHangup()
		escapeOutput(cmd)
		if err := RefuseEmptyFlags(cmd.Flags()); err != nil {
			return err
		}
		return CheckVariables(StderrLog(), cmd, os.Environ())
	}
	root.SetFlagErrorFunc(ExplainFlagError)
	useProfilesBelow(root)
	acceptUnitsBelow(root)
	explainArgumentsBelow(root)
}

// OnHost runs fn as a task of h and waits for it.
func OnHost[T any](h host.Host, fn func(*host.Scope) (T, error)) (T, error) {
	type outcome struct {
		v   T
		err error
	}
	done := make(chan outcome, 1)
	h.Go(nil, "command", func(sc *host.Scope) {
		v, err := fn(sc)
		done <- outcome{v, err}
	})
	o := <-done
	return o.v, o.err
}

// ErrSaid ends a command that has already told the user why.
var ErrSaid = errors.New("already reported")

// ExitError ends a command with another status than 1.
type ExitError struct {
	Status int
	Err    error
}

// Error implements error.
func (e *ExitError) Error() string { return e.Err.Error() }

// Unwrap returns the reason.
func (e *ExitError) Unwrap() error { return e.Err }

// StderrLog is the log of a command that has no host yet.
func StderrLog() *slog.Logger { return slog.New(slog.NewTextHandler(os.Stderr, nil)) }
