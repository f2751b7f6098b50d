package trial

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// ExactCommand is go test in exact mode.
const ExactCommand = "go run github.com/weirmq/weir/weirtest/exact"

// Goroutine is one of a dump of all stacks.
type Goroutine struct {
	state string // such as "IO wait, synctest bubble 1"
	stack string
}

var goroutineHeader = regexp.MustCompile(`(?m)^goroutine \d+ [^\[\n]*\[([^\n]*)\]:\n`)

// InBubble returns the goroutines of a dump that belong to a synctest bubble.
func InBubble(dump string) (list []Goroutine) {
	for paragraph := range strings.SplitSeq(dump, "\n\n") {
		at := goroutineHeader.FindStringSubmatchIndex(paragraph)
		if at != nil && strings.Contains(paragraph[at[2]:at[3]], "synctest bubble") {
			list = append(list, Goroutine{state: paragraph[at[2]:at[3]], stack: paragraph[at[1]:]})
		}
	}
	return list
}

// Calls reports whether the name of a function on the stack contains some text.
func (g Goroutine) Calls(function string) bool { return strings.Contains(g.stack, function) }

// shownCalls is enough to get from a socket through a client library to the application.
const shownCalls = 12

// String lists the innermost calls outside the runtime, each with its file and line.
func (g Goroutine) String() string {
	var calls []string
	lines := strings.Split(strings.TrimSpace(g.stack), "\n")
	for i := 0; i+1 < len(lines) && len(calls) < shownCalls; i += 2 {
		function := lines[i]
		if strings.HasPrefix(function, "runtime.") || strings.HasPrefix(function, "internal/") {
			continue
		}
		if strings.HasSuffix(function, ")") {
			function = function[:strings.LastIndexByte(function, '(')]
		}
		place, _, _ := strings.Cut(strings.TrimSpace(lines[i+1]), " +0x")
		calls = append(calls, fmt.Sprintf("    %s\n        %s", function, place))
	}
	return strings.Join(calls, "\n")
}

// obstacle is a state in which a goroutine keeps the bubble's clock from advancing.
type obstacle struct {
	states      []string
	explanation string
}

// obstacles come in the order of their likelihood to be the cause: the holder of a mutex may be in any of the others.
var obstacles = []obstacle{
	{[]string{"IO wait"}, "A goroutine waits for the real network. Give each client the dialer of the World or of its " +
		"Machine, and replace other servers with fakes in memory."},
	{[]string{"chan receive", "chan send", "select", "sync.WaitGroup.Wait"}, "A goroutine waits for a channel, a " +
		"context or a WaitGroup that was created outside the simulation. Create it within Setup or Run."},
	{[]string{"running", "runnable"}, "A goroutine runs without ever waiting. Virtual time advances only while all " +
		"goroutines wait, so a loop that polls needs a time.Sleep. If it only computes for long, raise StallTimeout."},
	{[]string{"syscall"}, "A goroutine waits in a system call, which the simulator cannot see the end of."},
	{[]string{"sync.Mutex.Lock", "sync.RWMutex.Lock", "sync.RWMutex.RLock"}, "A goroutine waits for a mutex whose " +
		"holder waits for the network or a timer, and stock Go does not advance virtual time meanwhile. " +
		"Run the test with `" + ExactCommand + "` in the place of `go test`."},
}

// remedy returns what is known to help with the library that a goroutine waits in, or "".
func (g Goroutine) remedy() string {
	switch {
	case strings.Contains(g.state, "Mutex") && g.Calls("github.com/twmb/franz-go/"):
		return " For franz-go, `go test -tags synctests` is enough."
	case g.Calls("github.com/rcrowley/go-metrics."):
		return " For sarama, set UseNilMetrics of github.com/rcrowley/go-metrics to true, and use `" + ExactCommand + "`."
	}
	return ""
}

// explainStall names the goroutine that keeps virtual time from advancing.
func explainStall(dump string) string {
	goroutines := InBubble(dump)
	for _, o := range obstacles {
		for _, g := range goroutines {
			state, _, _ := strings.Cut(g.state, ",")
			if !slices.Contains(o.states, state) { // one that may wait for ever has the suffix "(durable)"
				continue
			}
			return fmt.Sprintf("%s%s The goroutine is in:\n%s", o.explanation, g.remedy(), g)
		}
	}
	return "No goroutine shows why; see the output."
}
