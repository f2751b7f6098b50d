package weirtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/weirmq/weir/weirtest/internal/exactgo"
	"github.com/weirmq/weir/weirtest/internal/trial"
)

// exactBuild is this test binary on the runtime of exact mode. The first test that needs it builds it for all.
var exactBuild struct {
	once   sync.Once
	binary exactgo.Binary
	err    error
}

// timeoutMargin lets work that is too slow end with an explanation, before the timeout of go test ends it with none.
const timeoutMargin = 5 * time.Second

// beforeTimeout returns a context that ends shortly before the timeout of go test, if there is one.
func beforeTimeout(ctx context.Context, t *testing.T) (context.Context, context.CancelFunc) {
	deadline, hasDeadline := t.Deadline()
	if !hasDeadline {
		return context.WithCancel(ctx)
	}
	// A test with a short timeout keeps most of it.
	margin := min(timeoutMargin, time.Until(deadline)/4)
	return context.WithDeadline(ctx, deadline.Add(-margin))
}

func buildForExactMode(t *testing.T) (exactgo.Binary, error) {
	exactBuild.once.Do(func() {
		ctx, cancel := beforeTimeout(context.Background(), t)
		defer cancel()
		place := exactgo.Place{Dir: trial.StartDirectory, Env: trial.StartEnvironment}
		exactBuild.binary, exactBuild.err = exactgo.Rebuild(ctx, place, announce)
		if ctx.Err() != nil {
			exactBuild.err = errors.New("the timeout of go test has come first. What is compiled so far is in Go's build " +
				"cache, so run the test again, or raise -timeout")
		}
	})
	return exactBuild.binary, exactBuild.err
}

// announce prefers the terminal, because go test holds back the output of a list of packages until each has ended.
func announce(text string) {
	out := os.Stderr
	if terminal, err := os.OpenFile("/dev/tty", os.O_WRONLY, 0); err == nil {
		defer func() { _ = terminal.Close() }() // it has no buffer
		out = terminal
	}
	_, _ = fmt.Fprintln(out, text) // the test goes on without it
}

// isUnderExactCommand reports whether the command of exact mode has built this test binary.
func isUnderExactCommand() bool { return os.Getenv(exactgo.Variable) != "" }

// chooseBinary decides which program runs the seeds.
func (a *appTest) chooseBinary() {
	a.t.Helper()
	if a.app.Exact && !isUnderExactCommand() {
		a.enterExactMode()
		return
	}
	var err error
	a.binary.IsExact = isUnderExactCommand()
	a.binary.Path, err = os.Executable()
	a.must(err)
}

func (a *appTest) enterExactMode() {
	a.t.Helper()
	binary, err := buildForExactMode(a.t)
	if err != nil {
		a.t.Fatalf("weirtest: SimulateApp cannot build the test for exact mode: %v", err)
	}
	a.binary.IsExact = true
	a.binary.Path, err = binary.Install(a.t.TempDir())
	a.must(err)
}

// escapeStall enters exact mode if a run has stalled for the lack of it, and reports whether it has. Which fault makes
// a library wait for a mutex cannot be foreseen, so a correct test would otherwise begin to fail with a new seed.
func (a *appTest) escapeStall(o *trial.Outcome) bool {
	a.t.Helper()
	if a.binary.IsExact || o.Failure == nil || !o.Failure.NeedsExactMode {
		return false
	}
	a.t.Logf("weirtest: seed %d has stalled: %s\n\nThe test begins again in exact mode. With %s, it would not have "+
		"waited for this stall.", o.Seed, printable(o.Failure.Text), trial.ExactSetting)
	a.enterExactMode()
	return true
}
