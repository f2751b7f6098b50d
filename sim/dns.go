package sim

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/dnscache"
	"github.com/weirmq/weir/internal/host"
)

// DNSConfig makes a machine resolve the names that it dials, through the production DNS cache. Other machines dial
// names directly, and DNS faults do not affect them.
type DNSConfig struct {
	// NewAddresses gives the machine another IP address at each boot and no name while it is down, like a pod.
	NewAddresses bool
	// OnStall, if set, is called when a dial fails, or waits a second, for a name that the process has resolved before.
	OnStall func(name string, waited time.Duration)
}

// machineDNS is a machine's resolver, and the faults that last on it.
type machineDNS struct {
	cfg    *DNSConfig
	faults []fault.Step
}

// processDNS is the name resolution of one incarnation.
type processDNS struct {
	cache    *dnscache.Cache
	resolved map[string]bool // names that the resolver has returned an address for
}

var (
	errNoSuchHost    = errors.New("sim: no such host")
	errServerFailure = errors.New("sim: DNS server failure")
)

// UseDNS configures name resolution before the machine's first boot.
func (m *Machine) UseDNS(cfg DNSConfig) { m.dns.cfg = &cfg }

func (m *Machine) address() netip.Addr {
	boot := 0
	if m.dns.cfg != nil && m.dns.cfg.NewAddresses {
		boot = m.n
	}
	return netip.AddrFrom4([4]byte{10 + byte(m.id>>8), byte(m.id), byte(boot >> 8), byte(boot)})
}

func (m *Machine) beginDNSFault(step fault.Step) (undo func(), ok bool) {
	m.dns.faults = append(m.dns.faults, step)
	return func() {
		i := slices.Index(m.dns.faults, step)
		m.dns.faults = slices.Delete(m.dns.faults, i, i+1)
	}, true
}

// DNSCache returns the incarnation's cache, or nil if its machine does not use DNS.
func (n netHandle) DNSCache() *dnscache.Cache {
	inc := n.inc
	if inc.dns.cache == nil && inc.m.dns.cfg != nil {
		inc.dns = processDNS{dnscache.New(inc.host, inc.resolve), map[string]bool{}}
	}
	return inc.dns.cache
}

// resolve is one DNS query.
func (inc *incarnation) resolve(sc *host.Scope, name string) ([]netip.Addr, error) {
	const forever = time.Hour
	w := inc.w
	delay := time.Duration(2 * draw(w.net, w.cfg.Net.Latency))
	var failure error
	for _, step := range inc.m.dns.faults {
		switch {
		case step.Kind == fault.DNSSlow:
			delay += time.Duration(w.net.Int64N(int64(5 * time.Second)))
		case step.Kind == fault.DNSLoss:
			delay += forever * time.Duration(w.net.IntN(2))
		case step.Arg%3 == 0:
			delay += forever
		case step.Arg%3 == 1:
			failure = errServerFailure
		default:
			failure = errNoSuchHost
		}
	}
	var addrs []netip.Addr
	if m := w.byName[name]; m != nil && (m.Alive() || m.dns.cfg == nil || !m.dns.cfg.NewAddresses) {
		addrs = append(addrs, m.address())
	}
	switch err := inc.host.Sleep(sc, delay); {
	case err != nil:
		return nil, err
	case failure != nil:
		return nil, failure
	case addrs == nil:
		return nil, errNoSuchHost
	}
	inc.dns.resolved[name] = true
	return addrs, nil
}

// dialByName dials through the cache, and reports a dial that depended on DNS without need.
func (n netHandle) dialByName(sc *host.Scope, addr string) (host.Conn, error) {
	inc := n.inc
	name, port, err := n.place(addr)
	if err != nil {
		return nil, fmt.Errorf("dial: %w", err)
	}
	cache := n.DNSCache()
	known, pauses, began := inc.dns.resolved[name], inc.m.pauses, inc.now()
	var attempted host.Time
	conn, err := dnscache.Dial(sc, cache, fmt.Sprint(name, ":", port), dnscache.Strict,
		func(sc *host.Scope, target string) (host.Conn, error) {
			if attempted == 0 {
				attempted = inc.now()
			}
			if target == fmt.Sprint(inc.w.byName[name].address(), ":", port) {
				return n.dial(sc, addr)
			}
			return n.dial(sc, target) // no machine has this address any more
		})
	waited := attempted.Sub(began)
	if attempted == 0 {
		waited = inc.now().Sub(began)
	}
	stalled := waited > time.Second || attempted == 0 && sc.Err() == nil
	if onStall := inc.m.dns.cfg.OnStall; onStall != nil && known && stalled && pauses == inc.m.pauses {
		onStall(name, waited)
	}
	return conn, err
}
