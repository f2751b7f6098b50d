package corerig

import (
	"errors"
	"time"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

const term = 1

// Controllers is the metadata of all brokers, and their link to the controllers. It needs no lock, because a simulated
// task runs until it blocks.
type Controllers struct {
	// Unreachable fails every proposal and every attempt to catch up.
	Unreachable bool
	// Proposed has the commands that were proposed so far.
	Proposed []*metadatapb.Command

	h       host.Host
	state   *metadata.State
	index   uint64
	unseen  []*metadatapb.Command
	changed supervisor.Notifier
}

func newControllers(h host.Host) *Controllers {
	c := &Controllers{h: h, state: metadata.NewState()}
	c.changed.Init(h)
	return c
}

// CommitUnseen commits a command that the brokers apply only when they next catch up or propose.
func (c *Controllers) CommitUnseen(body any) {
	c.unseen = append(c.unseen, metadata.NewCommand(body))
}

func (c *Controllers) apply(cmd *metadatapb.Command) *metadatapb.Result {
	cmd.Term = term
	cmd.WallMs = c.h.Wall().UnixMilli()
	metadata.EncodeCommand(cmd) // sets its format
	c.index++
	defer c.changed.Notify()
	return c.state.Apply(c.index, term, cmd)
}

// Sync implements session.Cluster.
func (c *Controllers) Sync(*host.Scope) (uint64, error) {
	if c.Unreachable {
		return 0, metadata.ErrNoLeader
	}
	for len(c.unseen) > 0 {
		cmd := c.unseen[0]
		c.unseen = c.unseen[1:]
		if result := c.apply(cmd); result.GetRefusal() != metadatapb.Refusal_REFUSAL_NONE {
			panic("the test's command was refused: " + result.GetDetail())
		}
	}
	return c.index, nil
}

// Propose implements metadata.Service.
func (c *Controllers) Propose(sc *host.Scope, cmd *metadatapb.Command) (*metadatapb.Result, error) {
	if _, err := c.Sync(sc); err != nil {
		return nil, err
	}
	c.Proposed = append(c.Proposed, cmd)
	return c.apply(cmd), nil
}

// Read implements metadata.Service.
func (c *Controllers) Read(fn func(*metadata.State)) { fn(c.state) }

// Wait implements metadata.Service.
func (c *Controllers) Wait(sc *host.Scope, after uint64, until host.Time) (uint64, error) {
	if c.changed.Await(sc, until, func() bool { return c.index > after }) {
		return c.index, nil
	}
	if sc.Err() != nil {
		return 0, sc.Err()
	}
	return 0, host.ErrTimeout
}

// link is one broker's session.Cluster.
type link struct {
	*Controllers
	lease *Lease
	pool  *rpc.Pool
}

func (l link) StartSession(*host.Scope, int64, session.SessionHooks) session.Session { return l.lease }

func (l link) Pool() *rpc.Pool { return l.pool }

func (link) DescribeQuorum(*host.Scope) (session.Quorum, error) {
	return session.Quorum{}, errors.New("the rig has no quorum")
}

// Lease is a broker's session.Session. It does not notice a fence, as if the broker's clock had stalled.
type Lease struct {
	Lapsed          bool // for good
	ReadLeaseLapsed bool

	h host.Host
}

// Held implements session.Session.
func (l *Lease) Held() bool { return !l.Lapsed }

// WaitHeld implements session.Session.
func (l *Lease) WaitHeld(sc *host.Scope) error {
	for l.Lapsed {
		if err := l.h.Sleep(sc, time.Hour); err != nil {
			return err
		}
	}
	return nil
}

// Stop implements session.Session.
func (l *Lease) Stop() { l.Lapsed = true }

// AwaitReadLease implements session.ReadLeases.
func (l *Lease) AwaitReadLease(host.Time, time.Time, host.Time) bool {
	return !l.Lapsed && !l.ReadLeaseLapsed
}
