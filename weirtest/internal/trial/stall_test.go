package trial

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAStallIsBlamedOnItsCause(t *testing.T) {
	goroutine := func(state string, functions ...string) string {
		dump := "goroutine 7 [" + state + ", synctest bubble 1]:\n"
		for _, function := range functions {
			dump += function + "()\n\t/src/file.go:7 +0x1d\n"
		}
		return dump + "\n"
	}
	const drive = "github.com/weirmq/weir/weirtest.(*appRun).drive"
	spinner := goroutine("running", "main.poll")
	task := goroutine("running", "github.com/weirmq/weir/sim.(*task).run", "iter.Pull[...].func1")
	for name, c := range map[string]struct {
		dump, want              string
		isExact, needsExactMode bool
	}{
		"a loop on stock Go":      {spinner, `(?s)Exact: true.*main.poll`, false, true},
		"a loop in exact mode":    {spinner, `(?s)a limit of weir.*main.poll`, true, false},
		"a loop beside weir":      {goroutine("runnable", drive) + spinner, `(?s)a limit of weir.*main.poll`, true, false},
		"the driver":              {goroutine("running", drive), `(?s)is not the cause.*drive`, false, false},
		"the driver's pipe":       {goroutine("syscall", drive), `(?s)is not the cause.*drive`, true, false},
		"a broker's task":         {goroutine("coroutine", drive) + task, `(?s)is not the cause.*sim\.`, true, false},
		"a mutex in exact mode":   {goroutine("sync.Mutex.Lock", "main.wait"), "is not the cause", true, false},
		"no goroutine in the way": {goroutine("select (durable)", "main.wait"), "is not the cause", true, false},
	} {
		t.Run(name, func(t *testing.T) {
			failure := explainStall(c.dump, time.Second, c.isExact)
			require.Regexp(t, c.want, failure.Text)
			require.Equal(t, c.needsExactMode, failure.NeedsExactMode)
		})
	}
}
