package bridge

import (
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// rig is a client, and a server with a port for each behaviour.
type rig struct {
	*Client
	server    *sim.Machine
	onRequest func(*Link)
	sent      int // by the port that floods
	received  int // by the port that counts
}

const (
	echoes  = "server:1"
	ignores = "server:2"
	floods  = "server:3"
	counts  = "server:4"
	greets  = "server:5"
)

func (r *rig) serve(h host.Host, addr string, handle func(host.Conn)) {
	h.Go(nil, addr, func(sc *host.Scope) {
		listener, _ := h.Network().Listen(addr)
		for {
			c, err := listener.Accept(sc)
			if err != nil {
				return
			}
			h.Go(nil, "handle", func(*host.Scope) { handle(c) })
		}
	})
}

func (r *rig) boot(h host.Host, _ *host.Scope) {
	r.serve(h, echoes, func(c host.Conn) { _, _ = io.Copy(c, c) })
	r.serve(h, ignores, func(host.Conn) {})
	r.serve(h, floods, func(c host.Conn) {
		for {
			n, err := c.Write(make([]byte, 1000))
			r.sent += n
			if err != nil {
				return
			}
		}
	})
	r.serve(h, counts, func(c host.Conn) {
		n, _ := io.Copy(io.Discard, c)
		r.received = int(n)
	})
	r.serve(h, greets, func(c host.Conn) {
		for range host.OrderlyAfter {
			_, _ = c.Write([]byte("hello"))
		}
		_ = c.Close()
	})
}

func (r *rig) dial(t *testing.T, addr string) net.Conn {
	c, err := r.Dial(t.Context(), addr)
	require.NoError(t, err)
	return c
}

func inBubble(t *testing.T, application func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		world := sim.New(sim.Config{Seed: 1, Epoch: time.Now(), KeepCryptoRand: true})
		r := &rig{server: world.Machine("server"), onRequest: func(*Link) {}}
		r.server.Boot(r.boot)
		require.NoError(t, world.RunUntil(host.Time(time.Second)))
		b := New(world)
		r.Client = b.NewClient("application", func(l *Link) Watcher { return onEachRequest(func() { r.onRequest(l) }) })
		var isDone atomic.Bool
		go func() {
			defer isDone.Store(true)
			application(t, r)
		}()
		for !isDone.Load() {
			require.NoError(t, b.Step())
			require.Less(t, world.Now(), host.Time(time.Hour), "the application waits for ever")
		}
		require.NoError(t, world.Close())
	})
}

func TestBytesArriveWholeAndInOrder(t *testing.T) {
	for _, readSize := range []int{100, 5000, 1 << 20} {
		inBubble(t, func(t *testing.T, r *rig) {
			c := r.dial(t, echoes)
			sent := make([]byte, 2<<20)
			for i := range sent {
				sent[i] = byte(i % 251)
			}
			go func() {
				_, err := c.Write(sent)
				assert.NoError(t, err)
			}()
			var got []byte
			for buffer := make([]byte, readSize); len(got) < len(sent); {
				n, err := c.Read(buffer)
				require.NoError(t, err)
				got = append(got, buffer[:n]...)
			}
			require.True(t, bytes.Equal(sent, got))
		})
	}
}

func TestConcurrentWritesDoNotInterleave(t *testing.T) {
	const size = 5 * socketBuffer
	inBubble(t, func(t *testing.T, r *rig) {
		c := r.dial(t, echoes)
		var writers sync.WaitGroup
		for _, letter := range []byte("abc") {
			writers.Go(func() {
				_, err := c.Write(bytes.Repeat([]byte{letter}, size))
				assert.NoError(t, err)
			})
		}
		for range 3 {
			got := make([]byte, size)
			_, err := io.ReadFull(c, got)
			require.NoError(t, err)
			require.Equal(t, size, bytes.Count(got, got[:1]))
		}
		writers.Wait()
	})
}

func requireTimeout(t *testing.T, err error) {
	t.Helper()
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	timeout, ok := err.(net.Error)
	require.True(t, ok && timeout.Timeout())
}

func TestAWriterBlocksUntilItsDeadlineIfThePeerDoesNotRead(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		c := r.dial(t, ignores)
		deadline := time.Now().Add(5 * time.Second)
		require.NoError(t, c.SetWriteDeadline(deadline))
		n, err := c.Write(make([]byte, 4<<20))
		requireTimeout(t, err)
		require.Equal(t, deadline, time.Now())
		require.Greater(t, n, socketBuffer)
		require.Less(t, n, 512<<10)
	})
}

func TestAPeerBlocksIfTheApplicationDoesNotRead(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		c := r.dial(t, floods)
		time.Sleep(5 * time.Second)
		r.bridge.Call(func() { assert.Less(t, r.sent, 512<<10) })
		_, err := io.ReadFull(c, make([]byte, 2<<20))
		require.NoError(t, err)
	})
}

func TestADeadlineCanChangeWhileAReadWaits(t *testing.T) {
	cases := []struct{ first, second time.Duration }{{time.Hour, 2 * time.Second}, {2 * time.Second, time.Minute}}
	for _, c := range cases {
		inBubble(t, func(t *testing.T, r *rig) {
			conn := r.dial(t, echoes)
			began := time.Now()
			require.NoError(t, conn.SetDeadline(began.Add(c.first)))
			time.AfterFunc(time.Second, func() { assert.NoError(t, conn.SetReadDeadline(began.Add(c.second))) })
			_, err := conn.Read(make([]byte, 1))
			requireTimeout(t, err)
			require.Equal(t, began.Add(c.second), time.Now())

			require.NoError(t, conn.SetDeadline(time.Time{}))
			_, err = conn.Write([]byte("x"))
			require.NoError(t, err)
			_, err = conn.Read(make([]byte, 1))
			require.NoError(t, err, "a timeout leaves the connection usable")
		})
	}
}

func TestCloseEndsWaitsAndSendsWhatWasWritten(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		c := r.dial(t, counts)
		time.AfterFunc(time.Second, func() {
			_, err := c.Write(make([]byte, 1000))
			assert.NoError(t, err)
			assert.NoError(t, c.Close())
		})
		_, err := c.Read(make([]byte, 1))
		require.ErrorIs(t, err, net.ErrClosed)
		_, err = c.Write([]byte("x"))
		require.ErrorIs(t, err, net.ErrClosed)
		require.ErrorIs(t, c.Close(), net.ErrClosed)
		require.ErrorIs(t, c.SetDeadline(time.Time{}), net.ErrClosed)
		time.Sleep(time.Second)
		r.bridge.Call(func() { assert.Equal(t, 1000, r.received) })
	})
}

func TestAnOrderlyCloseIsEOFAfterTheData(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		got, err := io.ReadAll(r.dial(t, greets))
		require.NoError(t, err)
		require.Len(t, got, 5*host.OrderlyAfter)
	})
}

func TestABrokenConnectionFailsAsASocketDoes(t *testing.T) {
	for name, breakIt := range map[string]func(*rig){
		"the server dies": func(r *rig) { r.server.Kill() },
		"the client dies": func(r *rig) { r.Kill() },
		"the request is lost": func(r *rig) {
			r.onRequest = func(l *Link) {
				l.Mute()
				l.Reset()
			}
		},
		"the response is lost": func(r *rig) {
			r.onRequest = func(l *Link) { l.LoseResponse(func(int) (int, bool) { return 0, true }) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				c := r.dial(t, echoes)
				r.bridge.Call(func() { breakIt(r) })
				_, _ = c.Write([]byte("x")) // the reset may be here already
				_, err := c.Read(make([]byte, 1))
				require.ErrorIs(t, err, syscall.ECONNRESET)
				_, err = c.Write([]byte("x"))
				require.ErrorIs(t, err, syscall.EPIPE)
			})
		})
	}
}

func TestADialFailsAsASocketDoes(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		_, err := r.Dial(t.Context(), "server:9")
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		_, err = r.Dial(t.Context(), "nobody:1")
		require.ErrorIs(t, err, syscall.ETIMEDOUT)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = r.Dial(ctx, "nobody:1")
		require.ErrorIs(t, err, context.DeadlineExceeded)
		time.AfterFunc(time.Second, func() { r.bridge.Post(r.Kill) })
		for range 2 { // during the kill, and after it
			_, err = r.Dial(t.Context(), "nobody:1")
			require.ErrorIs(t, err, syscall.ENETDOWN)
		}
	})
}

func TestAHalfResponseIsFollowedByAReset(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.onRequest = func(l *Link) { l.LoseResponse(func(size int) (int, bool) { return size / 2, true }) }
		c := r.dial(t, echoes)
		_, err := c.Write([]byte("halfhalf"))
		require.NoError(t, err)
		got, err := io.ReadAll(c)
		require.Equal(t, "half", string(got))
		require.ErrorIs(t, err, syscall.ECONNRESET)
	})
}

func TestKeepAliveFindsAPeerThatHasDisappeared(t *testing.T) {
	for name, c := range map[string]struct {
		returns bool
		want    error
		after   time.Duration
	}{
		"for good":        {false, syscall.ETIMEDOUT, 150 * time.Second},
		"and is now back": {true, syscall.ECONNRESET, 15 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				conn := r.dial(t, ignores)
				began := time.Now()
				r.bridge.Call(func() {
					r.server.Vanish()
					if c.returns {
						r.server.Boot(nil)
					}
				})
				_, err := conn.Read(make([]byte, 1))
				require.ErrorIs(t, err, c.want)
				require.Equal(t, c.after, time.Since(began).Round(time.Second), "in virtual time")
			})
		})
	}
}

type onEachRequest func()

func (f onEachRequest) Request([]byte) { f() }
func (onEachRequest) Response([]byte)  {}
