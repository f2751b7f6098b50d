package smallworld

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// Setup is what all worlds of one scenario and one kind of WAL have in common.
type Setup struct {
	Scenario
	ObjectWAL bool
	stores    zonalStores // of the object WALs
	Seed      uint64      // of the latencies and of the order of tasks
}

// Setups lists all of them.
func Setups(seed uint64) (list []Setup) {
	for _, s := range scenarios() {
		list = append(list, Setup{Scenario: s, Seed: seed})
		if !s.zonal {
			list = append(list, Setup{Scenario: s, ObjectWAL: true, Seed: seed})
		}
		for _, stores := range zonalStoresOf(s) {
			list = append(list, Setup{Scenario: s, ObjectWAL: true, stores: stores, Seed: seed})
		}
	}
	return list
}

// Name is such as "amqp/object".
func (s Setup) Name() string {
	name := s.protocol.Name
	if s.routed {
		name = "routing"
	}
	if s.zonal {
		name = "zonal"
	}
	if s.load != nil {
		name = s.load.name
	}
	if s.stores != "" {
		return name + "/" + string(s.stores)
	}
	if s.ObjectWAL {
		return name + "/object"
	}
	return name + "/volume"
}

// step is an instant in the round trip of a message at which a client or a broker sends, syncs or stores something, or
// at which a broker begins an internal call.
type step struct {
	at   host.Time
	what string
	site string // of an internal call

	machine string // that takes it
	op      sim.Op // of an I/O call inside a procedure
	volume  string // the lost broker's, if that call is a recoverer's and goes there
}

// World is a setup with one event at one step.
type World struct {
	// Name is such as "crash-leader/12", or "nothing" for the world without an event.
	Name  string
	setup Setup
	event event
	step  step
}

// Worlds lists those of a setup, beginning with the one in which nothing happens. It has to run the setup to learn its
// steps, and fails if that breaks a promise.
func (s Setup) Worlds() ([]World, error) {
	steps, calls, err := findSteps(s)
	if err != nil {
		return nil, s.explain("nothing", "without any event", err)
	}
	list := []World{{nothing.name, s, nothing, steps[0]}}
	for _, e := range eventsOf(s) {
		at := steps
		if e.atCalls {
			at = calls
		}
		most := len(at)
		if s.load != nil {
			most = loadSteps
			e = e.withBackoff()
		}
		if e.late {
			most = 1
		}
		for _, i := range sample(len(at), max(1, most), s.Seed) {
			list = append(list, World{fmt.Sprint(e.name, "/", i+1), s, e, at[i]})
		}
		list = append(list, pairsOf(list[len(list)-1])...)
	}
	return list, nil
}

// IsCalm reports whether nothing happens in the world. A sample should always include those.
func (w World) IsCalm() bool { return w.event.name == nothing.name }

// Run returns the hash of the world's trace, and the first promise that it breaks, with the command that replays it.
// log may be nil.
func (w World) Run(log io.Writer) (hash uint64, _ error) {
	hash, gap, err := w.Measure(log)
	if err != nil {
		return hash, err
	}
	return hash, w.explain(w.checkGap(gapTable, gap))
}

// Measure is Run, but returns the application's longest round trip instead of comparing it with the table of gaps.
func (w World) Measure(log io.Writer) (hash uint64, gap time.Duration, _ error) {
	x := newWorld(w.setup, log)
	if err := x.run(w.event, w.step); err != nil {
		return x.w.Hash(), 0, w.explain(err)
	}
	return x.w.Hash(), x.application.longestGap(), nil
}

func (w World) explain(err error) error {
	if err == nil {
		return nil
	}
	when := fmt.Sprintf("%s at %v, just before %s", w.event.name, w.step.at.Sub(0), w.step.what)
	if then := w.event.then; then != nil {
		when += fmt.Sprintf("; the second at %v, just before %s", then.step.at.Sub(0), then.step.what)
	}
	return w.setup.explain(w.Name, when, err)
}

func (s Setup) explain(world, when string, err error) error {
	name := s.Name() + "/" + world
	pattern := "^TestSmallWorlds$/^" + strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^") + "$"
	return fmt.Errorf("%s: %w\nThe event: %s\nReplay: go test ./sim/internal/smallworld -run '%s' -seed %d -log",
		name, err, when, pattern, s.Seed)
}
