package listgossip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/weirmq/weir/controller/gossip"
)

// Peek returns the reports of the live members that the member at addr knows, without becoming a member. key is as in
// Config. The caller bounds the time with ctx.
func Peek(ctx context.Context, addr, key string) ([]gossip.Report, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	o := &observer{ctx: ctx}
	conn, err := o.DialTimeout(addr, 0)
	if err != nil {
		return nil, err
	}
	label, err := queryLabel(conn)
	if err != nil {
		return nil, err
	}
	cfg := Config{Key: key, Label: label, Pace: time.Second}
	c, err := cfg.library("observer", &lines{})
	if err != nil {
		return nil, err
	}
	c.Logger = log.New(io.Discard, "", 0)
	c.Transport, c.Alive, c.Merge = o, o, o
	list, err := memberlist.Create(c)
	if err != nil {
		return nil, err
	}
	_, err = list.Join([]string{conn.RemoteAddr().String()})
	if err != nil && aboutKey(err.Error()) {
		err = fmt.Errorf("%w: the gossip key differs from that of the member", ErrConfig)
	}
	return o.reports, errors.Join(err, list.Shutdown())
}

// observer makes memberlist fetch a member list and nothing else. It admits no node, not even the local one, so it
// has nothing to announce and nobody to probe. As a transport it only dials.
type observer struct {
	ctx     context.Context
	reports []gossip.Report
}

var errObserver = errors.New("an observer takes no part in gossip")

// NotifyAlive implements memberlist.AliveDelegate.
func (*observer) NotifyAlive(*memberlist.Node) error { return errObserver }

// NotifyMerge implements memberlist.MergeDelegate.
func (o *observer) NotifyMerge(nodes []*memberlist.Node) error {
	for _, n := range nodes {
		if r, err := gossip.DecodeReport(n.Meta); err == nil && n.State == memberlist.StateAlive {
			o.reports = append(o.reports, r)
		}
	}
	return nil
}

// DialTimeout implements memberlist.Transport. The connection is closed when the observer's context ends.
func (o *observer) DialTimeout(addr string, _ time.Duration) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(o.ctx, "tcp", addr)
	if err == nil {
		context.AfterFunc(o.ctx, func() { _ = conn.Close() }) // usually closed already
	}
	return conn, err
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (*observer) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.IPv4(127, 0, 0, 1), 0, nil
}

// WriteTo implements memberlist.Transport.
func (*observer) WriteTo([]byte, string) (time.Time, error) { return time.Time{}, errObserver }

// PacketCh implements memberlist.Transport.
func (*observer) PacketCh() <-chan *memberlist.Packet { return nil }

// StreamCh implements memberlist.Transport.
func (*observer) StreamCh() <-chan net.Conn { return nil }

// Shutdown implements memberlist.Transport.
func (*observer) Shutdown() error { return nil }
