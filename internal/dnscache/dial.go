package dnscache

import (
	"cmp"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// attemptDelay is the head start of each address over the next (RFC 8305).
const attemptDelay = 250 * time.Millisecond

// Mode says what becomes of a connection to an address that its name no longer has.
type Mode uint8

const (
	// Strict is for the name of one node, whose old address may now belong to another node (N3).
	Strict Mode = iota
	// Rotating is for a service that responds with a few of its many addresses. Its connections are left open.
	Rotating
)

// Dial connects to "name:port" by calling connect with "ip:port". Any other address is passed to connect as it is.
func Dial[C io.Closer](
	sc *host.Scope, c *Cache, addr string, mode Mode, connect func(sc *host.Scope, addr string) (C, error),
) (C, error) {
	name, port, ok := SplitName(addr)
	if !ok {
		return connect(sc, addr)
	}
	attempts, cancel := sc.Child(0)
	defer cancel()
	c.mu.Lock()
	defer c.mu.Unlock()
	d := &dial[C]{c: c, e: c.use(name), port: port, mode: mode, connect: connect}
	err := c.await(sc, d.e)
	if err == nil {
		err = d.run(attempts)
	}
	d.over = true
	return d.conn, err
}

// dial is one call of Dial. The cache's mutex guards it.
type dial[C io.Closer] struct {
	c       *Cache
	e       *entry
	port    string
	mode    Mode
	connect func(*host.Scope, string) (C, error)

	tried   []netip.Addr
	running int
	err     error // of the last attempt that failed
	conn    C
	over    bool // conn is set, or Dial has returned
}

// run tries each address of the name once, including those that it gains meanwhile.
func (d *dial[C]) run(sc *host.Scope) error {
	var next host.Time
	for !d.over {
		if err := sc.Err(); err != nil {
			return err
		}
		now := d.c.h.Now()
		i := slices.IndexFunc(d.e.addrs, func(a netip.Addr) bool { return !slices.Contains(d.tried, a) })
		switch {
		case i < 0 && d.running == 0:
			return d.failure()
		case i >= 0 && (d.running == 0 || now >= next):
			d.start(sc, d.e.addrs[i])
			next = now.Add(attemptDelay)
		case now >= next:
			d.c.refresh(d.e, answerTTL, hedgeEvery) // an address that does not respond may have just changed
			next = now.Add(attemptDelay)
		}
		_ = d.e.changed.Wait(sc, next) // the scope and the loop tell every outcome
	}
	return nil
}

func (d *dial[C]) failure() error {
	err := cmp.Or(d.err, host.ErrReset)
	if d.e.since != 0 {
		return fmt.Errorf("last known address of %s, which DNS has not confirmed: %w", d.e.name, err)
	}
	return err
}

func (d *dial[C]) start(sc *host.Scope, addr netip.Addr) {
	d.tried = append(d.tried, addr)
	d.running++
	target := addr.String()
	if addr.Is6() {
		target = "[" + target + "]"
	}
	d.c.h.Go(sc, "dns.connect", func(sc *host.Scope) {
		conn, err := d.connect(sc, target+":"+d.port)
		if taken := d.finish(addr, conn, err); err == nil && !taken {
			_ = conn.Close() // it was never used
		}
	})
}

// finish records the outcome of an attempt, and reports whether Dial returns its connection.
func (d *dial[C]) finish(addr netip.Addr, conn C, err error) bool {
	d.c.mu.Lock()
	defer d.c.mu.Unlock()
	e := d.e
	d.running--
	e.changed.Broadcast()
	if err != nil {
		d.err = err
		return false
	}
	i := slices.Index(e.addrs, addr)
	if d.over || i < 0 && d.mode == Strict {
		return false
	}
	d.conn, d.over, e.worked = conn, true, addr
	if i > 0 {
		moveToFront(e.addrs, i)
	}
	if e.since != 0 && d.mode == Strict {
		e.unconfirmed = append(e.unconfirmed[max(0, len(e.unconfirmed)+1-maxUnconfirmed):], connection{addr, conn})
	}
	return true
}
