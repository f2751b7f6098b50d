package trial

import (
	"cmp"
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
	// inExactMode, unless empty, is the explanation for a run that is in that mode already.
	inExactMode string
}

// obstacles come in the order of their likelihood to be the cause: the holder of a mutex may be in any of the others.
var obstacles = []obstacle{
	{states: []string{"IO wait"}, explanation: "A goroutine waits for the real network. Give each client the dialer of " +
		"the World or of its Machine, and each server the Listen of its Machine. Replace other servers with fakes."},
	{states: []string{"chan receive"}, within: "github.com/rcrowley/go-metrics.", needsExactMode: true,
		explanation: "The metrics of sarama wait for a real ticker."},
	{states: []string{"chan receive", "chan send", "select", "sync.WaitGroup.Wait"}, explanation: "A goroutine waits " +
		"for a channel, a context or a WaitGroup that was created outside the simulation. Create it within Setup or Run."},
	{states: []string{"running", "runnable"}, needsExactMode: true,
		explanation: "A goroutine runs without ever waiting, and stock Go does not advance virtual time meanwhile. If it " +
			"only computes for long, raise StallTimeout. Exact mode interrupts a loop that polls.",
		inExactMode: "A goroutine runs without ever waiting. If it only computes for long, raise StallTimeout. If it " +
			"polls, it has met a limit of weir, and may well be correct: exact mode interrupts a loop only where that uses " +
			"a mutex, a channel, the clock, runtime.Gosched or a type of sync/atomic, such as atomic.Bool."},
	{states: []string{"syscall"}, explanation: "A goroutine waits in a system call, which the simulator cannot see the " +
		"end of."},
	{states: []string{"sync.Mutex.Lock", "sync.RWMutex.Lock", "sync.RWMutex.RLock"}, needsExactMode: true,
		explanation: "A goroutine waits for a mutex whose holder waits for the network or a timer, and stock Go does " +
			"not advance virtual time meanwhile."},
}

// explainStall names the goroutine that keeps virtual time from advancing.
func explainStall(dump string, stallTimeout time.Duration, isExact bool) *Failure {
	f := &Failure{Signature: "stall", Unsupported: true}
	f.Text = fmt.Sprintf("virtual time has not advanced for %v of real time. ", stallTimeout)
	goroutines := InBubble(dump)
	// The application comes first, because a goroutine of it that spins also keeps the simulator from running.
	o, g, isFound := findObstacle(slices.DeleteFunc(slices.Clone(goroutines), Goroutine.isSimulator))
	switch {
	case !isFound:
		f.Text += explainOwnStall(goroutines)
		return f
	case isExact && o.needsExactMode:
		f.Text += cmp.Or(o.inExactMode, "Exact mode should have simulated this wait. "+ownFault)
	case o.needsExactMode:
		f.Text += o.explanation + " Set " + ExactSetting + "."
		f.NeedsExactMode = true
	default:
		f.Text += o.explanation
	}
	f.Text += fmt.Sprintf(" The goroutine is in:\n%s", g)
	return f
}

const ownFault = "The application is not the cause. On a busy machine, raise StallTimeout. Otherwise this is a " +
	"bug in weir, which its developers want to hear of."

func explainOwnStall(goroutines []Goroutine) string {
	_, g, isFound := findObstacle(goroutines)
	if !isFound {
		return "No goroutine of the application is in the way. " + ownFault
	}
	return fmt.Sprintf("The simulator itself has not finished its turn. %s It is in:\n%s", ownFault, g)
}

func findObstacle(goroutines []Goroutine) (_ obstacle, _ Goroutine, isFound bool) {
	for _, o := range obstacles {
		for _, g := range goroutines {
			state, _, _ := strings.Cut(g.state, ",")
			// One that may wait for ever has the suffix "(durable)".
			if slices.Contains(o.states, state) && g.Calls(o.within) {
				return o, g, true
			}
		}
	}
	return obstacle{}, Goroutine{}, false
}

// isSimulator reports whether a goroutine drives the simulated cluster, or is one of that cluster's tasks.
func (g Goroutine) isSimulator() bool {
	return g.Calls("weirtest.(*appRun).drive(") || g.Calls("github.com/weirmq/weir/sim.") && g.Calls("iter.Pull")
}
