package trial

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// ExactSetting is the line of a test that asks for exact mode.
const ExactSetting = "`Exact: true` in the weirtest.App"

// obstacle is a state in which a goroutine keeps the bubble's clock from advancing.
type obstacle struct {
	states         []string
	within         string // a function on the stack; "" for any
	explanation    string
	needsExactMode bool
}

// obstacles come in the order of their likelihood to be the cause: the holder of a mutex may be in any of the others.
var obstacles = []obstacle{
	{states: []string{"IO wait"}, explanation: "A goroutine waits for the real network. Give each client the dialer of " +
		"the World or of its Machine, and each server the Listen of its Machine. Replace other servers with fakes."},
	{states: []string{"chan receive"}, within: "github.com/rcrowley/go-metrics.", needsExactMode: true,
		explanation: "The metrics of sarama wait for a real ticker."},
	{states: []string{"chan receive", "chan send", "select", "sync.WaitGroup.Wait"}, explanation: "A goroutine waits " +
		"for a channel, a context or a WaitGroup that was created outside the simulation. Create it within Setup or Run."},
	{states: []string{"running", "runnable"}, explanation: "A goroutine runs without ever waiting. Virtual time " +
		"advances only while all goroutines wait, so a loop that polls needs a time.Sleep. If it only computes for " +
		"long, raise StallTimeout."},
	{states: []string{"syscall"}, explanation: "A goroutine waits in a system call, which the simulator cannot see the " +
		"end of."},
	{states: []string{"sync.Mutex.Lock", "sync.RWMutex.Lock", "sync.RWMutex.RLock"}, needsExactMode: true,
		explanation: "A goroutine waits for a mutex whose holder waits for the network or a timer, and stock Go does " +
			"not advance virtual time meanwhile."},
}

// explainStall names the goroutine that keeps virtual time from advancing.
func explainStall(dump string, stallTimeout time.Duration) *Failure {
	f := &Failure{Signature: "stall", Unsupported: true}
	f.Text = fmt.Sprintf("virtual time has not advanced for %v of real time. ", stallTimeout)
	goroutines := InBubble(dump)
	for _, o := range obstacles {
		for _, g := range goroutines {
			state, _, _ := strings.Cut(g.state, ",")
			// One that may wait for ever has the suffix "(durable)".
			if !slices.Contains(o.states, state) || !g.Calls(o.within) {
				continue
			}
			f.Text += o.explanation
			f.NeedsExactMode = o.needsExactMode
			if o.needsExactMode {
				f.Text += " Set " + ExactSetting + "."
			}
			f.Text += fmt.Sprintf(" The goroutine is in:\n%s", g)
			return f
		}
	}
	f.Text += "No goroutine shows why; see the output."
	return f
}
