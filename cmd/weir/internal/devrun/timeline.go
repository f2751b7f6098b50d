package devrun

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/weirmq/weir/fault/appfault"
)

// shownEvents keeps the timeline of a long suite to a few screens.
const shownEvents = 200

// timeline collects what has happened to the cluster. Any goroutine may use it.
type timeline struct {
	mu      sync.Mutex
	began   time.Time
	events  []event // the last ones
	omitted int
	faults  int
	// lastTrigger is the latest request that has set off a fault.
	lastTrigger int
}

type event struct {
	at           time.Time
	source, text string
}

func newTimeline() *timeline { return &timeline{began: time.Now()} }

// begin marks the start of the command.
func (t *timeline) begin() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.began = time.Now()
}

func (t *timeline) note(text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.add("", text)
}

func (t *timeline) fault(f appfault.Fault, text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.faults++
	t.lastTrigger = max(t.lastTrigger, f.Request)
	t.add(fmt.Sprint("FAULT ", f.Number), fmt.Sprintf("at request %d, %s", f.Request, text))
}

func (t *timeline) add(source, text string) {
	t.events = append(t.events, event{time.Now(), source, text})
	if len(t.events) > shownEvents {
		t.events = t.events[1:]
		t.omitted++
	}
}

// requestCounts are the requests that faults could hit, and those of set-ups and after /heal.
type requestCounts struct{ exposed, spared int }

// describe returns the timeline, and which requests had no fault.
func (t *timeline) describe(seed uint64, requests requestCounts) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := &strings.Builder{}
	fmt.Fprintf(out, "\nTimeline of seed %d, by the clock and in seconds since the command began:\n", seed)
	if t.omitted > 0 {
		fmt.Fprintf(out, "  (%d earlier lines)\n", t.omitted)
	}
	for _, e := range t.events {
		fmt.Fprintf(out, "  %s %8.3f  %-10s %s\n", e.at.Format("15:04:05.000"), e.at.Sub(t.began).Seconds(), e.source, e.text)
	}
	switch {
	case requests.exposed+requests.spared == 0:
		fmt.Fprintln(out, "\nThe command has sent no request that could set off a fault. Let it read the addresses from "+
			"KAFKA_BOOTSTRAP_SERVERS, or from another variable that `weir dev run --help` lists.")
	case requests.exposed == 0:
		fmt.Fprintf(out, "\nNo fault could happen, because all %d requests came in a set-up or after /heal. Faults begin "+
			"when the command sends a message or asks for one.\n", requests.spared)
	case t.faults == 0:
		fmt.Fprintf(out, "\nNo fault has happened in %d requests.\n", requests.exposed+requests.spared)
	default:
		fmt.Fprintf(out, "\nFaults: %d. The last came at request %d of %d. Another %d requests came in a set-up or "+
			"after /heal, and had none.\n", t.faults, t.lastTrigger, requests.exposed, requests.spared)
	}
	return out.String()
}
