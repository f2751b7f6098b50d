package bridge

import (
	"sync"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

const (
	// quantum is the resolution at which the two sides meet. Whatever the application does within one quantum reaches the
	// world together, which hides most of the order in which Go has scheduled its goroutines.
	quantum = time.Millisecond
	// longestStep keeps the driver returning while neither side has anything to do.
	longestStep = time.Second
)

// Bridge advances a bubble and a world in turn.
type Bridge struct {
	// Resolve returns the machine that a host name leads to at present, and whether there is such a name. The world
	// calls it. The names of the clients need no entry. By default every name is that of a machine.
	Resolve func(host string) (machine string, isKnown bool)

	world  *sim.World
	origin time.Time // the bubble's time at the world's time 0

	mu        sync.Mutex
	requests  []func()      // of the application, to run in the world
	requested chan struct{} // wakes the driver

	// These belong to the world.
	deliveries []func()  // to run for the application
	clients    []*Client // the latest of each name
}

// New returns a Bridge for a world whose Config.Epoch was the bubble's time when it was created. It must be called in
// the bubble, whose clock it advances to the world's.
func New(world *sim.World) *Bridge {
	time.Sleep(time.Until(world.Wall()))
	return &Bridge{
		Resolve: func(host string) (string, bool) { return host, true },
		world:   world, origin: time.Now().Add(-world.Now().Sub(0)), requested: make(chan struct{}, 1),
	}
}

// Step gives each side one turn, and returns the world's failure.
func (b *Bridge) Step() error {
	b.runApplication()
	now := host.Time(time.Since(b.origin))
	if err := b.world.RunUntil(now); err != nil {
		return err
	}
	for _, request := range b.takeRequests() {
		request()
	}
	if err := b.world.RunUntil(now); err != nil {
		return err
	}
	for _, delivery := range b.deliveries {
		delivery()
		awaitIdle()
	}
	clear(b.deliveries)
	b.deliveries = b.deliveries[:0]
	return nil
}

// runApplication returns at the end of the quantum that has the next request or the next event of the world.
func (b *Bridge) runApplication() {
	wait := longestStep
	if at, ok := b.world.NextEventAt(); ok {
		wait = min(wait, at.Sub(0)-time.Since(b.origin))
	}
	if wait > quantum {
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-b.requested:
		}
		timer.Stop()
	}
	time.Sleep(quantum - time.Since(b.origin)%quantum)
	awaitIdle()
}

// awaitIdle returns once every other goroutine of the bubble is blocked, because only then does its clock advance.
// Unlike synctest.Wait, it leaves that function free for the application.
func awaitIdle() { time.Sleep(time.Nanosecond) }

func (b *Bridge) takeRequests() []func() {
	b.mu.Lock()
	defer b.mu.Unlock()
	select {
	case <-b.requested:
	default:
	}
	requests := b.requests
	b.requests = nil
	return requests
}

// Post has the driver call f in its next step. The application may call it.
func (b *Bridge) Post(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests = append(b.requests, f)
	select {
	case b.requested <- struct{}{}:
	default:
	}
}

// Call is Post that waits for f. Only the application may call it.
func (b *Bridge) Call(f func()) {
	done := make(chan struct{})
	b.Post(func() {
		f()
		b.deliver(func() { close(done) })
	})
	<-done
}

// deliver has the driver call f once the world has had its turn. Only the world may call it.
func (b *Bridge) deliver(f func()) { b.deliveries = append(b.deliveries, f) }
