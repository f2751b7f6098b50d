package dnscache

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	answerTTL     = time.Second            // how long a dial takes an answer as current; resolvers do not tell the TTL
	lookupGrace   = 100 * time.Millisecond // how long a known name waits for a current answer
	lookupTimeout = 10 * time.Second
	// Resolvers resend a lost query only after five seconds, so lookups overlap.
	hedgeEvery = 500 * time.Millisecond // while a caller is waiting
	retryEvery = 2 * time.Second        // in the background
	retryFor   = 30 * time.Second       // after a name's last use

	failingAfter = 4 * time.Second  // of lookups without an answer, before a name counts as failing
	failingFor   = 15 * time.Second // after its last lookup

	maxNames       = 4096
	maxUnconfirmed = 64 // connections per name; older ones have long been replaced
)

// ErrUnresolved is wrapped by the error for a name that has no known address.
var ErrUnresolved = errors.New("cannot resolve")

var errNoResponse = errors.New("the DNS server does not respond")

// Resolver returns the IP addresses of a name, at least one or an error.
type Resolver func(sc *host.Scope, name string) ([]netip.Addr, error)

// Cache remembers the addresses of names. The nil Cache watches nothing and has no failures.
type Cache struct {
	h       host.Host
	resolve Resolver

	mu    host.Mutex // guards names, and the entries and dials that it leads to
	names map[string]*entry
}

// entry is what is known about one name.
type entry struct {
	name    string
	changed host.Cond // a lookup or a connection attempt has ended

	addrs       []netip.Addr // in the order to try them
	worked      netip.Addr
	unconfirmed []connection

	used     host.Time
	asked    host.Time // when the newest lookup began
	answered host.Time // when the lookup behind addrs began
	received host.Time // when it ended
	since    host.Time // when the oldest lookup since then began; 0 if there is none
	err      error     // of the last of those that failed
	running  int
	retrying bool
}

type connection struct {
	addr netip.Addr
	conn io.Closer
}

// New returns an empty cache whose tasks end with the host.
func New(h host.Host, resolve Resolver) *Cache {
	c := &Cache{h: h, resolve: resolve, names: map[string]*entry{}}
	c.mu.Init(h)
	return c
}

// Of returns the cache through which a network dials, or nil.
func Of(network host.Network) *Cache {
	if n, ok := network.(interface{ DNSCache() *Cache }); ok {
		return n.DNSCache()
	}
	return nil
}

// SplitName splits "name:port". It reports false for an IP address and for anything malformed.
func SplitName(addr string) (name, port string, ok bool) {
	name, port, ok = strings.Cut(addr, ":")
	_, notIP := netip.ParseAddr(name)
	return name, port, ok && name != "" && notIP != nil && !strings.ContainsAny(addr[len(name)+1:], ":]")
}

// Watch resolves the name in "name:port" in the background, unless its answer is younger than maxAge.
func (c *Cache) Watch(addr string, maxAge time.Duration) {
	name, _, ok := SplitName(addr)
	if c == nil || !ok {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refresh(c.use(name), maxAge, retryEvery)
}

// Lookup returns the addresses of a name: the current ones if DNS responds promptly, and otherwise the last known.
func (c *Cache) Lookup(sc *host.Scope, name string) ([]netip.Addr, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.use(name)
	if err := c.await(sc, e); err != nil {
		return nil, err
	}
	return slices.Clone(e.addrs), nil
}

// Failure is a name in use that DNS has not resolved for a while.
type Failure struct {
	Name string
	Err  error
}

// Failures returns the failing names in order. It does no I/O.
func (c *Cache) Failures() (list []Failure) {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.h.Now()
	for _, e := range c.names {
		if e.since != 0 && e.asked.Sub(e.since) >= failingAfter && now.Sub(e.asked) < failingFor {
			list = append(list, Failure{e.name, cmp.Or(e.err, errNoResponse)})
		}
	}
	slices.SortFunc(list, func(a, b Failure) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// use returns the entry of a name. In a full cache, a new name replaces the least recently used.
func (c *Cache) use(name string) *entry {
	e := c.names[name]
	if e == nil {
		if len(c.names) >= maxNames {
			delete(c.names, slices.MinFunc(slices.Sorted(maps.Keys(c.names)), func(a, b string) int {
				return cmp.Compare(c.names[a].used, c.names[b].used)
			}))
		}
		e = &entry{name: name}
		e.changed.Init(c.h, &c.mu)
		c.names[name] = e
	}
	e.used = c.h.Now()
	return e
}

// await waits until e has addresses to use.
func (c *Cache) await(sc *host.Scope, e *entry) error {
	limit := c.h.Now().Add(lookupTimeout)
	for {
		c.refresh(e, answerTTL, hedgeEvery)
		now, wake := c.h.Now(), e.asked.Add(hedgeEvery)
		if len(e.addrs) > 0 {
			wake = e.since.Add(lookupGrace)
			if e.since == 0 || e.running == 0 || now >= wake {
				return nil
			}
		} else if e.running == 0 {
			return e.unresolved()
		}
		if now >= limit {
			return fmt.Errorf("%w: %w", e.unresolved(), host.ErrTimeout)
		}
		_ = e.changed.Wait(sc, wake) // the scope and the loop tell every outcome
		if err := sc.Err(); err != nil {
			return fmt.Errorf("%w: %w", e.unresolved(), err)
		}
	}
}

func (e *entry) unresolved() error {
	return fmt.Errorf("%w %s: %w", ErrUnresolved, e.name, cmp.Or(e.err, errNoResponse))
}

// refresh starts a lookup, unless the answer is younger than maxAge or an unanswered lookup is younger than interval.
func (c *Cache) refresh(e *entry, maxAge, interval time.Duration) {
	now := c.h.Now()
	switch {
	case e.since == 0 && len(e.addrs) > 0 && now.Sub(e.received) < maxAge:
		return
	case e.since == 0, now.Sub(e.asked) >= failingFor:
		e.since, e.err = now, nil
	case now.Sub(e.asked) < interval:
		return
	}
	e.asked = now
	e.running++
	c.h.Go(nil, "dns.lookup", func(sc *host.Scope) {
		sc, cancel := sc.Child(now.Add(lookupTimeout))
		defer cancel()
		addrs, err := c.resolve(sc, e.name)
		if err != nil && sc.Err() != nil {
			err = errNoResponse
		}
		for _, moved := range c.record(e, now, addrs, err) {
			_ = moved.conn.Close() // its owner may have closed it already
		}
	})
	if len(e.addrs) > 0 && !e.retrying {
		e.retrying = true
		c.h.Go(nil, "dns.retry", func(sc *host.Scope) {
			for again := true; again; {
				again = c.h.Sleep(sc, retryEvery) == nil && c.retry(e)
			}
		})
	}
}

// retry looks up a known name again while it fails and is in use, and reports whether that goes on.
func (c *Cache) retry(e *entry) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.retrying = e.since != 0 && c.h.Now().Sub(e.used) < retryFor
	if e.retrying {
		c.refresh(e, 0, retryEvery/2)
	}
	return e.retrying
}

// record takes the outcome of a lookup, and returns the unconfirmed connections that its answer excludes.
func (c *Cache) record(e *entry, began host.Time, addrs []netip.Addr, err error) (moved []connection) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.running--
	e.changed.Broadcast()
	switch {
	case began < e.answered: // a later lookup has overtaken it
		return nil
	case err != nil:
		e.err = err
		return nil
	}
	e.addrs, e.since, e.err = ordered(addrs, e.worked), 0, nil
	e.answered, e.received = began, c.h.Now()
	moved = slices.DeleteFunc(e.unconfirmed, func(x connection) bool { return slices.Contains(e.addrs, x.addr) })
	e.unconfirmed = nil
	return moved
}

// ordered returns an answer in the order to try it. The other address family comes second, because a whole family may
// be unreachable. A resolver returns one family alone if the query for the other was lost; worked then stays.
func ordered(answer []netip.Addr, worked netip.Addr) []netip.Addr {
	list := slices.Clone(answer)
	if worked.IsValid() && !slices.ContainsFunc(list, func(a netip.Addr) bool { return a.Is4() == worked.Is4() }) {
		list = append(list, worked)
	}
	if i := slices.IndexFunc(list, func(a netip.Addr) bool { return a.Is4() != list[0].Is4() }); i > 0 {
		moveToFront(list[1:], i-1)
	}
	return list
}

func moveToFront(list []netip.Addr, i int) {
	moved := list[i]
	copy(list[1:], list[:i])
	list[0] = moved
}
