package tunnel

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/internal/zone"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

const rigMemory = 16 << 20

var target = Broker{ID: 0, Epoch: 100}

// rig runs a target (broker 0) and two entries on one simulated machine.
type rig struct {
	t         *testing.T
	h         host.Host
	sc        *host.Scope
	w         *sim.World
	muxes     [3]*Mux
	pools     [3]*clientmem.Pool
	counters  stats.RoutingCounters
	accepted  host.Queue[*Stream]
	putDelay  time.Duration
	beforePut func()
	afterPut  func(sc *host.Scope, key string) error
}

type hookedStore struct {
	objectstore.Store
	r *rig
}

func (s hookedStore) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	if s.r.beforePut != nil {
		s.r.beforePut()
	}
	if err := s.r.h.Sleep(sc, s.r.putDelay); err != nil {
		return err
	}
	if err := s.Store.PutIfAbsent(sc, key, body); err != nil || s.r.afterPut == nil {
		return err
	}
	return s.r.afterPut(sc, key)
}

func runRig(t *testing.T, cfg Config, test func(*rig)) {
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
		r := &rig{t: t, h: h, sc: sc, w: w}
		r.accepted.Init(h, 100)
		for id := range int32(len(r.muxes)) {
			r.start(id, cfg)
		}
		test(r)
		return nil
	}))
}

func paceOf(routing zone.Routing, budget float64) func() zone.Pace {
	return func() zone.Pace { return routing.Pace(budget) }
}

func (r *rig) start(id int32, cfg Config) {
	self := rpc.Identity{Cluster: rpc.Cluster{1}, Node: id, Roles: rpc.RoleBroker}
	pool := rpc.NewPool(r.sc, r.h, rpc.PoolConfig{Identity: self})
	r.pools[id] = clientmem.NewPool(0)
	cfg.Store = hookedStore{r.w.Store(r.h), r}
	cfg.Counters = &r.counters
	if cfg.Pace == nil {
		cfg.Pace = paceOf(zone.Routing{}, 0)
	}
	cfg.Memory = r.pools[id].Share(clientmem.Tunnels, rigMemory)
	cfg.Accept = func(s *Stream) { r.accepted.TryPush(s) }
	cfg.Call = func(sc *host.Scope, until host.Time, to int32, e rpc.Endpoint, request []byte) ([]byte, error) {
		return pool.Call(sc, fmt.Sprint("m:", 70+to), e.Method, request, until.Sub(r.h.Now()))
	}
	r.muxes[id] = New(r.h, cfg)
	server := rpc.NewServer(r.h, rpc.ServerConfig{Identity: self, Listen: fmt.Sprint("m:", 70+id)})
	r.muxes[id].Register(server)
	assert.NoError(r.t, server.Start(r.sc))
	r.muxes[id].Start(r.sc, "c", Broker{id, target.Epoch + int64(id)})
}

func (r *rig) connect(entry int, generation uint64) *Link {
	l, err := r.muxes[entry].Connect(r.sc, target, "b", generation)
	assert.NoError(r.t, err)
	return l
}

func (r *rig) open(l *Link) (atEntry, atTarget *Stream) {
	atEntry = l.Open(host.Peer{Addr: "client:1", Name: "CN=app"})
	atTarget, _ = r.accepted.Pop(r.sc)
	assert.Equal(r.t, host.Peer{Addr: "client:1", Name: "CN=app"}, atTarget.Peer())
	return atEntry, atTarget
}

func (r *rig) sleep(d time.Duration) { _ = r.h.Sleep(r.sc, d) }

// transfer sends size bytes of records, other bytes after each frame, and a close. It checks what arrives.
func (r *rig) transfer(from, to *Stream, size int) {
	data := make([]byte, size)
	r.h.Secret(data)
	r.h.Go(r.sc, "write", func(*host.Scope) {
		for frame := range slices.Chunk(data, size/4) {
			_, _ = from.SendBuffers([][]byte{frame[:1], nil, frame[1 : len(frame)-1]}, Records)
			_, _ = from.Write(frame[len(frame)-1:])
		}
		_ = from.Close()
	})
	to.SetDeadlines(r.h.Now().Add(10*time.Second), 0)
	got, err := io.ReadAll(to)
	assert.NoError(r.t, err)
	assert.True(r.t, bytes.Equal(data, got), "got %d of %d bytes, or other ones", len(got), size)
	_ = to.Close()
}

func (r *rig) upload(l *Link, size int) (directBytes int64) {
	before := r.counters.DirectBytes.Load()
	from, to := r.open(l)
	r.transfer(from, to, size)
	return r.counters.DirectBytes.Load() - before
}

func (r *rig) requireNothingLeft() {
	r.sleep(2 * deleteEvery)
	assert.Empty(r.t, r.w.Objects())
	for _, pool := range r.pools {
		assert.Zero(r.t, pool.Used())
	}
}

func TestStreamsSurviveFailingRelayObjects(t *testing.T) {
	for _, fault := range []string{"refused", "late", "deleted", "corrupt"} {
		runRig(t, Config{}, func(r *rig) {
			l := r.connect(1, 1)
			r.afterPut = func(sc *host.Scope, key string) error {
				switch fault {
				case "refused":
					return objectstore.ErrTerminal
				case "late":
					r.w.DeleteObject(key) // or a hedge would find it
					return r.h.Sleep(sc, time.Minute)
				case "deleted":
					r.w.DeleteObject(key)
				case "corrupt":
					object, _ := r.w.Object(key)
					r.w.FlipObject(key, len(object)-1, 1)
				}
				return nil
			}
			assert.EqualValues(t, 1<<20, r.upload(l, 1<<20), fault)
			r.sleep(time.Minute)
			assert.Contains(t, r.muxes[1].Problem(), "relay objects for broker 0 fail", fault)
			r.afterPut = nil
			r.sleep(5 * time.Second)
			assert.Empty(t, r.muxes[1].Problem(), fault)
			assert.EqualValues(t, 4, r.upload(l, 1<<20), fault)
			r.requireNothingLeft()
		})
	}
}

func TestMoreThanTheMemoryPassesThroughTheStore(t *testing.T) {
	runRig(t, Config{}, func(r *rig) {
		assert.EqualValues(t, 4, r.upload(r.connect(1, 1), 3*rigMemory))
		r.requireNothingLeft()
	})
}

func TestASlowBrokerSendsDirectly(t *testing.T) {
	runRig(t, Config{Pace: paceOf(zone.Routing{MinRate: 10_000}, 0)}, func(r *rig) {
		l := r.connect(1, 1)
		assert.EqualValues(t, 4000, r.upload(l, 4000))
		assert.Less(t, r.upload(l, 1<<20), int64(50_000))
		r.sleep(3 * ratePeriod)
		assert.EqualValues(t, 4000, r.upload(l, 4000))
		assert.Empty(t, r.muxes[1].Problem())
	})
}

func TestNothingEntersTheStoreBeforeLogin(t *testing.T) {
	runRig(t, Config{RequiresLogin: true}, func(r *rig) {
		l := r.connect(1, 1)
		r.upload(l, 4000)
		assert.Zero(t, r.counters.Puts.Load())
		from, to := r.open(l)
		to.LoggedIn()
		r.sleep(time.Second)
		r.transfer(from, to, 4000)
		assert.Positive(t, r.counters.Puts.Load())
	})
}

func TestStalledReadersStayWithinTheMemory(t *testing.T) {
	runRig(t, Config{}, func(r *rig) {
		l := r.connect(1, 1)
		response := make([]byte, rigMemory)
		for stalled := range 12 {
			_, atTarget := r.open(l)
			r.h.Go(r.sc, "respond", func(*host.Scope) { _, _ = atTarget.SendBuffers([][]byte{response}, Records) })
			r.sleep(3 * time.Second)
			assert.LessOrEqual(t, r.pools[1].Used(), int64(rigMemory))
			to, from := r.open(l)
			r.transfer(from, to, 2<<20)
			if stalled == 0 {
				assert.Empty(t, r.muxes[0].Problem())
			}
		}
		assert.Contains(t, r.muxes[0].Problem(), "lack memory")
		l.Close(r.sc)
		r.requireNothingLeft()
	})
}

func TestASilentLinkDeliversNothing(t *testing.T) {
	runRig(t, Config{}, func(r *rig) {
		from, to := r.open(r.connect(1, 1))
		r.sleep(time.Minute) // pings keep it alive
		_, err := from.Write([]byte("EndTxn"))
		assert.NoError(t, err)
		r.sleep(time.Second)
		to.link.heardAt = r.h.Now().Add(-silenceMax) // a pause, after which the reader runs first
		_, err = to.Next()
		assert.ErrorIs(t, err, host.ErrReset)
		from.SetDeadlines(r.h.Now().Add(silenceMax), 0)
		_, err = from.Next()
		assert.ErrorIs(t, err, host.ErrReset)
	})
}

func TestANewerRouteFencesTheOlder(t *testing.T) {
	runRig(t, Config{}, func(r *rig) {
		from, to := r.open(r.connect(1, 1))
		canceled := false
		to.OnReset(func() { canceled = true })
		newer := r.connect(2, 2)
		assert.True(t, canceled)
		assert.ErrorIs(t, to.Err(), host.ErrReset)
		_, _ = from.Write([]byte("EndTxn"))
		_, err := to.Next()
		assert.ErrorIs(t, err, host.ErrReset)
		_, err = r.muxes[1].Connect(r.sc, target, "b", 1)
		assert.ErrorContains(t, err, "not the newest")
		r.upload(newer, 4000)
	})
}

func TestAStoreThatFailsOnlyLargeObjectsIsTriedLessAndLess(t *testing.T) {
	runRig(t, Config{}, func(r *rig) {
		r.afterPut = func(_ *host.Scope, key string) error {
			if object, _ := r.w.Object(key); len(object) > 1000 {
				return objectstore.ErrTerminal
			}
			return nil
		}
		l := r.connect(1, 1)
		for range 60 {
			r.upload(l, 4000)
			r.sleep(time.Second)
		}
		assert.InDelta(t, 6, r.counters.Fallbacks.Load(), 1)
	})
}

func TestAClosingLinkDoesNotWaitForItsRelayObjects(t *testing.T) {
	runRig(t, Config{}, func(r *rig) {
		r.afterPut = func(sc *host.Scope, key string) error {
			r.w.DeleteObject(key)
			return r.h.Sleep(sc, time.Minute)
		}
		l := r.connect(1, 1)
		from, to := r.open(l)
		r.h.Go(r.sc, "close", l.Close)
		r.transfer(from, to, 4000)
		r.requireNothingLeft()
	})
}

func TestABacklogOnAFullLinkStaysInRelayObjects(t *testing.T) {
	runRig(t, Config{}, func(r *rig) {
		l := r.connect(1, 1)
		linkFree := r.h.Now().Add(lateAfter + 200*time.Millisecond)
		r.beforePut = func() { r.putDelay = max(linkFree.Sub(r.h.Now()), 0) }
		assert.EqualValues(t, 4, r.upload(l, 6<<20))
		assert.Zero(t, r.counters.Fallbacks.Load())
		r.requireNothingLeft()
	})
}

func TestAFailedObjectEndsTheWaitForLaterOnes(t *testing.T) {
	runRig(t, Config{}, func(r *rig) {
		r.afterPut = func(sc *host.Scope, key string) error {
			r.w.DeleteObject(key)
			return r.h.Sleep(sc, time.Minute)
		}
		l := r.connect(1, 1)
		r.h.Go(r.sc, "first", func(*host.Scope) { r.upload(l, 4000) })
		r.sleep(lateAfter - time.Second)
		began := r.h.Now()
		r.upload(l, 4<<20)
		assert.Less(t, r.h.Now().Sub(began), lateAfter)
		r.afterPut = nil
		r.requireNothingLeft()
	})
}
