package oshost

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/weirmq/weir/internal/dnscache"
	"github.com/weirmq/weir/internal/host"
)

// resolver is the DNS cache of the process. It has a host of its own, because HTTP transports have none.
type resolver struct {
	h     *Host
	cache *dnscache.Cache
}

var processResolver = sync.OnceValues(func() (resolver, error) {
	h, err := New(Config{Data: os.TempDir(), Log: slog.DiscardHandler})
	if err != nil {
		return resolver{}, err
	}
	return resolver{h, dnscache.New(h, lookupIP)}, nil
})

// lookupIP avoids LookupNetIP, which would make overlapping lookups of a name share one lost query.
func lookupIP(sc *host.Scope, name string) ([]netip.Addr, error) {
	found, err := net.DefaultResolver.LookupHost(sc, name)
	if err != nil {
		return nil, err
	}
	addrs := make([]netip.Addr, len(found))
	for i, text := range found {
		addr, err := netip.ParseAddr(text)
		if err != nil {
			return nil, err
		}
		addrs[i] = addr.Unmap()
	}
	return addrs, nil
}

// scope returns a scope that ends with ctx, with the same kind of error.
func (r resolver) scope(ctx context.Context) (*host.Scope, func()) {
	var until host.Time
	if deadline, ok := ctx.Deadline(); ok {
		until = r.h.Now().Add(max(0, time.Until(deadline)))
	}
	sc, cancel := r.h.root.Child(until)
	stop := context.AfterFunc(ctx, func() {
		if until == 0 || !errors.Is(ctx.Err(), context.DeadlineExceeded) {
			cancel()
		}
	})
	return sc, func() {
		stop()
		cancel()
	}
}

// LookupHost returns the IP addresses of a name, or the last known ones if DNS is slow or fails.
func LookupHost(ctx context.Context, name string) ([]string, error) {
	r, err := processResolver()
	if err != nil {
		return nil, err
	}
	sc, cancel := r.scope(ctx)
	defer cancel()
	addrs, err := r.cache.Lookup(sc, name)
	var list []string
	for _, addr := range addrs {
		list = append(list, addr.String())
	}
	return list, err
}

// DialService connects over TCP to a service such as an object store, at its last known address if DNS is slow or
// fails. The dialer's timeout includes name resolution.
func DialService(ctx context.Context, dialer *net.Dialer, addr string) (net.Conn, error) {
	if dialer.Timeout > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, dialer.Timeout)
		defer cancel()
	}
	return dialTCP(ctx, dialer, addr, dnscache.Rotating)
}

func dialTCP(ctx context.Context, dialer *net.Dialer, addr string, mode dnscache.Mode) (net.Conn, error) {
	if _, _, named := dnscache.SplitName(addr); !named {
		return dialer.DialContext(ctx, "tcp", addr)
	}
	r, err := processResolver()
	if err != nil {
		return nil, err
	}
	sc, cancel := r.scope(ctx)
	defer cancel()
	conn, err := dnscache.Dial(sc, r.cache, addr, mode, func(sc *host.Scope, addr string) (net.Conn, error) {
		return dialer.DialContext(sc, "tcp", addr)
	})
	if _, described := errors.AsType[*net.OpError](err); err != nil && !described {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	return conn, err
}

// UnresolvedNames counts the names in use by this process that DNS has failed to resolve for several seconds.
func UnresolvedNames() int { return len(network{}.DNSCache().Failures()) }

// DNSCache lets a node resolve its peers in advance, and report the names that fail.
func (network) DNSCache() *dnscache.Cache {
	r, _ := processResolver() // dials report the error
	return r.cache
}
