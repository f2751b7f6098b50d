package weirtest

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/weirmq/weir/weirtest/internal/trial"
)

const (
	// machineLabel is the profiler label that tells on which machine a goroutine runs. Its value is the machine's number.
	machineLabel = "weirtest.machine"
	// stackDumpLimit has room for the stacks of some thousand goroutines.
	stackDumpLimit = 8 << 20
	// stackHeaderLimit has room for the first line of a stack, which has the goroutine's labels.
	stackHeaderLimit = 512
	// shownStacks keeps the report of a hang to a few screens.
	shownStacks = 12
)

// machineList has every machine of a run. Any goroutine may use it.
type machineList struct {
	mu   sync.Mutex
	list []*Machine
}

func (l *machineList) add(m *Machine) {
	l.mu.Lock()
	defer l.mu.Unlock()
	m.number = len(l.list)
	l.list = append(l.list, m)
}

// of returns the machine of a goroutine, or nil if that is one of weir's or has replaced its labels.
func (l *machineList) of(g trial.Goroutine) *Machine {
	l.mu.Lock()
	defer l.mu.Unlock()
	number, err := strconv.Atoi(g.Label(machineLabel))
	if err != nil {
		return nil
	}
	return l.list[number]
}

// adoptGoroutine marks the calling goroutine, and all that it starts, as running on this machine. Stack dumps show the
// mark, because takeOverProcess has asked the runtime for that.
func (m *Machine) adoptGoroutine() {
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels(machineLabel, strconv.Itoa(m.number))))
}

// callersName names the machine of the calling goroutine, for a line of a logger that all machines share.
func (r *appRun) callersName() string {
	var header [stackHeaderLimit]byte
	for _, g := range trial.InBubble(string(header[:runtime.Stack(header[:], false)])) {
		if m := r.machines.of(g); m != nil {
			return m.describe()
		}
	}
	return logSource
}

// describe marks a killed machine, because a real process would do nothing more.
func (m *Machine) describe() string {
	if m.IsKilled() {
		return m.name + " (killed)"
	}
	return m.name
}

// seedsVictim returns the machine of the calling goroutine if a seed's fault has killed that, and whether the goroutine
// is the one that has called the instance's function.
func (r *appRun) seedsVictim() (killed *Machine, isItsFunction bool) {
	for _, g := range trial.InBubble(string(debug.Stack())) {
		if m := r.machines.of(g); m != nil && m.isKilledBySeed.Load() {
			return m, g.Calls("weirtest.(*appProcess).run(")
		}
	}
	return nil, false
}

func goroutinesInBubble() []trial.Goroutine {
	dump := make([]byte, stackDumpLimit)
	return trial.InBubble(string(dump[:runtime.Stack(dump, true)]))
}

// findGoroutine returns the stack of a goroutine of the bubble that is within a function.
func findGoroutine(function string) string {
	for _, g := range goroutinesInBubble() {
		if g.Calls(function) {
			return g.String()
		}
	}
	return "    an unknown place"
}

// explainTimeout says why a run may have hung, and where the application's goroutines are.
func (r *appRun) explainTimeout() string {
	goroutines := goroutinesInBubble()
	isCalled := func(function string) bool {
		return slices.ContainsFunc(goroutines, func(g trial.Goroutine) bool { return g.Calls(function) })
	}
	text := fmt.Sprintf("the test has not finished in %v of virtual time", r.app.Timeout)
	if r.hasFired {
		text += " after its last fault"
	}
	text += ". "
	if r.summary.SetupRequests+r.summary.Requests == 0 {
		text += "No client has sent anything to the simulated cluster: give each the World's dialer and addresses. "
	}
	if r.refusedLogin != "" {
		text += r.refusedLogin + ". Give each client the User and Password of the App. "
	}
	if isCalled("weirtest.(*Instance).Stop(") || isCalled("weirtest.(*Instance).stopAtEnd(") {
		text += "It waits for an instance that has not returned although its context has ended. "
		if isCalled("os/signal.NotifyContext") {
			text += "An instance gets no signal, so pass its context to signal.NotifyContext. "
		}
	}
	return text + "The application's goroutines are:\n" + r.describeGoroutines(goroutines)
}

// waitingPlace is a stack that some goroutines of one machine have.
type waitingPlace struct {
	machine, stack string
	// rank is 0 for the goroutine of Run, 1 for those in other code of the application, and 2 for those of libraries.
	rank, count int
}

// describeGoroutines lists the stacks of the application, with those that are in its own code first.
func (r *appRun) describeGoroutines(goroutines []trial.Goroutine) string {
	var places []waitingPlace
	for _, g := range goroutines {
		place, isShown := r.placeOf(g)
		i := slices.IndexFunc(places, func(p waitingPlace) bool {
			return p.machine == place.machine && p.stack == place.stack
		})
		switch {
		case !isShown:
		case i >= 0:
			places[i].count++
		default:
			places = append(places, place)
		}
	}
	slices.SortStableFunc(places, func(a, b waitingPlace) int { return cmp.Compare(a.rank, b.rank) })
	var text strings.Builder
	for _, p := range places[:min(len(places), shownStacks)] {
		fmt.Fprintf(&text, "\n%d of %s in:\n%s\n", p.count, p.machine, p.stack)
	}
	if len(places) > shownStacks {
		fmt.Fprintf(&text, "\nand others in %d more places.\n", len(places)-shownStacks)
	}
	return text.String()
}

// placeOf leaves out weir's own goroutines, and those that the libraries of killed instances have left behind.
func (r *appRun) placeOf(g trial.Goroutine) (_ waitingPlace, isShown bool) {
	place := waitingPlace{machine: "an unknown machine", stack: g.String(), rank: 2, count: 1}
	switch {
	case g.Calls("weirtest.(*appRun).callTest("):
		place.rank = 0
	case g.IsInApplication():
		place.rank = 1
	}
	m := r.machines.of(g)
	if m == nil {
		return place, place.rank < 2 && !g.Calls("weirtest.(*appRun).drive(") && !g.Calls("synctest.Run(")
	}
	place.machine = m.describe()
	if m.IsKilled() {
		return place, place.rank < 2
	}
	return place, !g.Calls("bridge.ServeTLS")
}
