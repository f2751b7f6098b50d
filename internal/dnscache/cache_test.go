package dnscache_test

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/dnscache"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

const (
	first, second, v6 = "10.0.0.1", "10.0.0.2", "fd00::1"
	lost              = time.Hour
)

var errServerFailure = errors.New("server failure")

// rig is a cache in virtual time, with a scripted resolver and network.
type rig struct {
	h     host.Host
	sc    *host.Scope
	cache *dnscache.Cache

	answer  []string
	delay   time.Duration
	err     error
	lose    int // so many of the next queries
	queries int
	refuses map[string]bool
	silent  map[string]bool
}

type conn struct {
	ip     string
	closed bool
}

func (c *conn) Close() error {
	c.closed = true
	return nil
}

func run(t *testing.T, script func(r *rig)) {
	w := sim.New(sim.Config{Seed: 1, Limit: host.Time(1000 * time.Hour)})
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
		r := &rig{h: h, sc: sc, answer: []string{first}, delay: time.Millisecond}
		r.refuses, r.silent = map[string]bool{}, map[string]bool{}
		r.cache = dnscache.New(h, r.resolve)
		script(r)
		return nil
	}))
	require.NoError(t, w.Close())
}

func (r *rig) resolve(sc *host.Scope, _ string) (addrs []netip.Addr, _ error) {
	r.queries++
	delay, failure := r.delay, r.err
	if r.lose > 0 {
		r.lose--
		delay = lost
	}
	for _, ip := range r.answer {
		addrs = append(addrs, netip.MustParseAddr(ip))
	}
	if err := r.h.Sleep(sc, delay); err != nil {
		return nil, err
	}
	return addrs, failure
}

func (r *rig) pass(d time.Duration) { _ = r.h.Sleep(r.sc, d) }

// dial returns the connection, which has no address after an error, and how long the dial took.
func (r *rig) dial(mode dnscache.Mode) (*conn, time.Duration, error) {
	began := r.h.Now()
	sc, cancel := r.sc.Child(began.Add(3 * time.Second))
	defer cancel()
	c, err := dnscache.Dial(sc, r.cache, "peer:7", mode, func(sc *host.Scope, addr string) (*conn, error) {
		ip := netip.MustParseAddrPort(addr).Addr().String()
		switch {
		case r.refuses[ip]:
			return nil, host.ErrRefused
		case r.silent[ip]:
			return nil, r.h.Sleep(sc, lost)
		}
		return &conn{ip: ip}, nil
	})
	if err != nil {
		c = &conn{}
	}
	return c, r.h.Now().Sub(began), err
}

func TestDialOfAKnownName(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*rig)
		want   string // "": refused
		within time.Duration
	}{
		"queries are lost": {func(r *rig) { r.delay = lost }, first, 110 * time.Millisecond},
		"DNS is slow":      {func(r *rig) { r.delay = 4 * time.Second }, first, 110 * time.Millisecond},
		"DNS fails":        {func(r *rig) { r.err = errServerFailure }, first, 10 * time.Millisecond},
		"the name moved":   {func(r *rig) { r.answer = []string{second} }, second, 10 * time.Millisecond},
		"it moved and DNS is slow": {
			func(r *rig) { r.answer, r.delay, r.silent[first] = []string{second}, time.Second, true },
			second, 1100 * time.Millisecond,
		},
		"it moved and a query is lost": {
			func(r *rig) { r.answer, r.lose, r.silent[first] = []string{second}, 1, true }, second, 900 * time.Millisecond,
		},
		"it moved and is not up yet": {
			func(r *rig) { r.answer, r.refuses[second] = []string{second}, true }, "", 10 * time.Millisecond,
		},
		"the peer is down and queries are lost": {
			func(r *rig) { r.delay, r.refuses[first] = lost, true }, "", 110 * time.Millisecond,
		},
		"only the IPv6 query is answered": {
			func(r *rig) { r.answer, r.silent[v6] = []string{v6}, true }, first, 300 * time.Millisecond,
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(r *rig) {
				_, _, err := r.dial(dnscache.Strict)
				assert.NoError(t, err)
				r.pass(30 * 24 * time.Hour)
				c.change(r)
				got, took, err := r.dial(dnscache.Strict)
				assert.Equal(t, c.want, got.ip)
				assert.Equal(t, c.want == "", errors.Is(err, host.ErrRefused), "%v", err)
				assert.LessOrEqual(t, took, c.within)
			})
		})
	}
}

func TestFallbackStartsWithTheAddressThatWorked(t *testing.T) {
	run(t, func(r *rig) {
		r.answer, r.silent[first] = []string{first, second}, true
		_, _, err := r.dial(dnscache.Strict)
		assert.NoError(t, err)
		r.pass(time.Minute)
		r.err = errServerFailure
		got, took, _ := r.dial(dnscache.Strict)
		assert.Equal(t, second, got.ip)
		assert.Less(t, took, 10*time.Millisecond)
	})
}

func TestDialOfANewName(t *testing.T) {
	run(t, func(r *rig) {
		r.err = errServerFailure
		_, _, err := r.dial(dnscache.Strict)
		assert.EqualError(t, err, "cannot resolve peer: server failure")
		r.pass(time.Minute)
		r.err, r.delay = nil, lost
		_, _, err = r.dial(dnscache.Strict)
		assert.ErrorIs(t, err, dnscache.ErrUnresolved)
		assert.ErrorIs(t, err, host.ErrTimeout)
		r.pass(time.Minute)
		r.delay, r.lose = time.Millisecond, 3
		got, took, _ := r.dial(dnscache.Strict)
		assert.Equal(t, first, got.ip)
		assert.Less(t, took, 1600*time.Millisecond, "lost queries are hedged")
	})
}

func TestUnconfirmedConnectionEndsWhenTheNameHasMoved(t *testing.T) {
	for _, c := range []struct {
		mode   dnscache.Mode
		answer string
		closed bool
	}{{dnscache.Strict, second, true}, {dnscache.Strict, first, false}, {dnscache.Rotating, second, false}} {
		run(t, func(r *rig) {
			r.cache.Watch("peer:7", time.Minute)
			r.pass(time.Minute)
			r.err = errServerFailure
			got, _, _ := r.dial(c.mode)
			assert.Equal(t, first, got.ip)
			r.pass(10 * time.Second)
			r.err, r.answer = nil, []string{c.answer}
			r.pass(3 * time.Second)
			assert.Equal(t, c.closed, got.closed, "%+v", c)
		})
	}
}

func TestFailuresLastAsLongAsTheOutageAndTheUse(t *testing.T) {
	run(t, func(r *rig) {
		watch := func(d time.Duration) {
			for range d / time.Second {
				r.cache.Watch("peer:7", 10*time.Second)
				r.pass(time.Second)
			}
		}
		watch(time.Minute)
		assert.LessOrEqual(t, r.queries, 6)
		assert.Empty(t, r.cache.Failures())
		r.err = errServerFailure
		watch(time.Hour)
		assert.Equal(t, []dnscache.Failure{{Name: "peer", Err: errServerFailure}}, r.cache.Failures())
		r.err = nil
		watch(3 * time.Second)
		assert.Empty(t, r.cache.Failures())

		r.delay = lost
		watch(20 * time.Second)
		assert.Len(t, r.cache.Failures(), 1)
		r.pass(time.Minute)
		queries := r.queries
		r.pass(time.Hour)
		assert.Empty(t, r.cache.Failures(), "the name is no longer used")
		assert.Equal(t, queries, r.queries)
	})
}

func TestSplitName(t *testing.T) {
	for addr, want := range map[string]bool{
		"weir-0.weir:9192": true, "localhost:1": true, "10.0.0.1:1": false, "[::1]:1": false, "[fd00::1]:1": false,
		":1": false, "weir": false, "fd00::1": false,
	} {
		_, _, ok := dnscache.SplitName(addr)
		require.Equal(t, want, ok, addr)
	}
}
