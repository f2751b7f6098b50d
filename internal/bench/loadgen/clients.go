package loadgen

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"slices"
	"sync"
	"time"
)

// closeTimeout bounds the closing of clients. Some libraries first send everything that they hold, which takes minutes
// after a run that has backed up.
const closeTimeout = 5 * time.Second

// Clients is the part that most drivers have in common: the goroutines of the consumers, and what to close afterwards.
type Clients struct {
	*Recorder
	Context context.Context // ends when the run has been measured

	open    func(*Clients) ([]Producer, error)
	tasks   sync.WaitGroup
	closers []func()
}

// NewDriver returns a driver for one run. open connects the clients and returns the producers.
func NewDriver(open func(*Clients) ([]Producer, error)) Driver { return &Clients{open: open} }

// Open implements Driver.
func (c *Clients) Open(ctx context.Context, rec *Recorder) ([]Producer, error) {
	c.Context = ctx
	c.Recorder = rec
	return c.open(c)
}

// Defer adds a step to Close. The steps run in reverse order. Only the function given to NewDriver may call it.
func (c *Clients) Defer(step func()) { c.closers = append(c.closers, step) }

// Repeat calls step in a goroutine until the run is over. An error before that ends the goroutine and fails the run.
func (c *Clients) Repeat(step func() error) {
	c.tasks.Go(func() {
		for c.Context.Err() == nil {
			if err := step(); err != nil && c.Context.Err() == nil {
				c.Abort(err)
				return
			}
		}
	})
}

// Blocking returns a producer for a call that returns when its message is acknowledged. So many callers share the
// client, as the request handlers of an application do. A message waits while all of them are busy.
func (c *Clients) Blocking(callers int, send func(Message) error) Producer {
	if callers == 1 {
		return SendFunc(func(_ context.Context, m Message) { c.Published(m.Scheduled, send(m)) })
	}
	busy := make(chan struct{}, callers)
	return SendFunc(func(ctx context.Context, m Message) {
		select {
		case busy <- struct{}{}:
		case <-ctx.Done():
			return
		}
		go func() {
			c.Published(m.Scheduled, send(m))
			<-busy
		}()
	})
}

// Close implements Driver. After closeTimeout it leaves the clients to finish in the background.
func (c *Clients) Close(context.Context) error {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		for _, step := range slices.Backward(c.closers) {
			step()
		}
		c.tasks.Wait()
	}()
	select {
	case <-closed:
	case <-time.After(closeTimeout):
	}
	return nil
}

// TextPayloads returns random payloads that every protocol accepts. Together they are larger than any client's batch,
// so that compression finds no repetition.
func TextPayloads(size int) [][]byte {
	const poolBytes = 2 << 20
	random := make([]byte, poolBytes+size)
	_, _ = rand.Read(random) // never fails
	text := base64.StdEncoding.AppendEncode(nil, random)
	return slices.Collect(slices.Chunk(text[:(poolBytes/size+1)*size], size))
}
