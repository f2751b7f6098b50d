package workload

import (
	"errors"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// A delay alone shows little, because a client waits for longer than a broker works on a request. The dangerous order
// is the other one: the client gives up, goes on to its next step, and only then does the request take effect. So any
// request may be held, on its link or at the next internal call of its broker, until well after its client has given
// up. The connection stays open meanwhile, because a broker cancels the requests of one that ends.

const (
	// WorkHeldRequests counts the holds that have begun.
	WorkHeldRequests = "requests held for longer than their clients wait"

	// holdMax bounds a hold. It is below the 2 s after which a broker abandons a request.
	holdMax = 800 * time.Millisecond
	// heldConnectionLingers is for how long the connection of a held request stays open after its client has given up.
	heldConnectionLingers = 2 * holdMax
)

// errGaveUp wraps the timeout of a request that was held.
var errGaveUp = errors.New("gave up")

// DrawHeldRequests has requests held in half of the runs, and in three core seeds of four.
func (s *Settings) DrawHeldRequests(seed uint64) {
	rng := stream(seed, "held requests", 0)
	if s.Core {
		s.HeldPercent = pick(rng, 0, 3, 8, 15)
	} else if !s.corruptsOnlyCopy() {
		s.HeldPercent = pick(rng, 0, 0, 1, 3)
	}
}

// requestHolder chooses the requests of one client that are held.
type requestHolder struct {
	c       *Crowd
	machine string // of the client
	rng     *rand.Rand
	busyTo  host.Time // the end of its latest hold
}

// callHold is a hold that waits for an internal call of the broker that has got the request.
type callHold struct {
	until host.Time // when the client gives up
	step  fault.Step
}

func (c *Crowd) newRequestHolder(k *Client) *requestHolder {
	if c.settings.HeldPercent == 0 {
		return nil
	}
	return &requestHolder{c: c, machine: k.Machine, rng: stream(c.plan.Seed, "held requests", k.ID)}
}

// hold is called just before a request is written. It returns after how long the client gives up, or 0 if the request
// is not held. h may be nil.
func (h *requestHolder) hold(conn host.Conn, req kmsg.Request) time.Duration {
	if h == nil {
		return 0
	}
	c, now := h.c, h.c.w.Now()
	isStormy := c.healedAt == 0 && sim.StormLeft(c.w) > heldConnectionLingers
	if !isStormy || now < h.busyTo || h.rng.IntN(100) >= c.settings.HeldPercent {
		return 0
	}
	patience := between(h.rng, 20*time.Millisecond, 100*time.Millisecond)
	step := fault.Step{Nth: 1, Arg: h.rng.Uint64(), For: min(between(h.rng, 2*patience, holdMax), holdMax)}
	onLink := h.rng.IntN(3) == 0 || !makesInternalCalls(req)
	h.busyTo = now.Add(step.For)
	broker, _, _ := strings.Cut(conn.Peer().Addr, ":")
	switch {
	case c.aimer.replay: // the plan has the steps
	case onLink:
		step.At, step.Kind, step.Target = now, fault.PacketDelay, h.machine+">"+broker
		c.w.Inject(step)
		c.exercised.Add(WorkHeldRequests, 1)
	default:
		c.callFailer.holds[broker] = callHold{now.Add(patience), step}
	}
	return patience
}

// makesInternalCalls is false for the requests that a broker usually serves alone. A hold of the next internal call
// would miss them, and delay a heartbeat instead.
func makesInternalCalls(req kmsg.Request) bool {
	switch req := req.(type) {
	case *kmsg.ProduceRequest:
		return req.TransactionID != nil
	case *kmsg.FetchRequest, *kmsg.ListOffsetsRequest, *kmsg.OffsetForLeaderEpochRequest:
		return false
	}
	return true
}

// gaveUp takes over the connection of a held request, and returns what the client may close instead.
func (h *requestHolder) gaveUp(conn host.Conn) host.Conn {
	h.c.w.After(host.Time(heldConnectionLingers), func() { sim.Reset(conn) })
	return keptOpen{conn}
}

// holdCall delays an internal call, before or after its effect, if a held request has reached its machine. It reports
// whether it did.
func (f *callFailer) holdCall(machine, site string) bool {
	hold, waits := f.holds[machine]
	delete(f.holds, machine)
	if !waits || f.c.w.Now() >= hold.until {
		return false
	}
	hold.step.At, hold.step.Kind, hold.step.Target = f.c.w.Now(), fault.CallSlow, site
	f.c.w.Inject(hold.step)
	f.c.exercised.Add(WorkHeldRequests, 1)
	return true
}
