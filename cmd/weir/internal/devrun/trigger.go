package devrun

import (
	"fmt"
	"strconv"
	"time"

	"github.com/weirmq/weir/cmd/weir/localcluster"
	"github.com/weirmq/weir/fault/appfault"
	"github.com/weirmq/weir/fault/appfault/traffic"
)

// connection sets off the faults that wait for its bytes. The injector's lock guards it.
type connection struct {
	injector *injector
	proxied  localcluster.Request
	broker   int
	isMovers bool
	traffic  traffic.Conn
}

func (in *injector) watch(first localcluster.Request) localcluster.Watcher {
	broker, _ := strconv.Atoi(first.Link.To) // every proxy of a client leads to a node
	return &connection{injector: in, proxied: first, broker: broker, isMovers: in.mover.hasDialed(first.From)}
}

// Request implements localcluster.Watcher.
func (c *connection) Request(data []byte) {
	if c.isMovers {
		return
	}
	in := c.injector
	in.mu.Lock()
	defer in.mu.Unlock()
	moments := c.traffic.Request(data)
	if moments&appfault.Heartbeat != 0 {
		in.member = c.traffic.Member()
	}
	c.count(moments)
}

// Response implements localcluster.Watcher.
func (c *connection) Response(data []byte) {
	c.injector.mu.Lock()
	defer c.injector.mu.Unlock()
	if moments := c.traffic.Response(data); moments != 0 {
		c.count(moments)
	}
}

func (c *connection) count(moments appfault.Moments) {
	in := c.injector
	if in.phase == settingUp && moments&appfault.Work != 0 {
		in.phase = working
		in.events.note("the set-up has ended, and faults may happen")
	}
	// A client that loses the response to a CreateTopics tries again, and fails its test because the topic exists.
	if !in.isActive() || moments&appfault.SetUp != 0 {
		if moments&appfault.Request != 0 {
			in.spared++
		}
		return
	}
	in.pacer.Count(moments)
	in.groups.Count(moments)
	possible := appfault.AllKinds
	if in.member == (appfault.Member{}) {
		possible &^= appfault.GroupKinds
	}
	for _, f := range in.plan.Count(moments, possible) {
		c.setOff(f)
	}
}

func (c *connection) setOff(f appfault.Fault) {
	in := c.injector
	switch f.Kind {
	case appfault.LostResponse, appfault.HalfResponse:
		c.proxied.LoseResponse(func(size int) (int, bool) { return c.loseResponse(f, size) })
	case appfault.LostRequest:
		c.reset(f, fmt.Sprintf("a request to broker %d is lost, and the connection resets", c.broker))
	case appfault.Reset:
		in.running.Go(func() { c.resetLater(f) })
	case appfault.Move:
		if !in.isMoving {
			in.isMoving = true
			in.running.Go(func() { in.move(f, c.broker) })
		}
	case appfault.Rebalance, appfault.Expiry:
		if member := in.member; in.groups.Begin(f, time.Since(in.began)) {
			in.running.Go(func() { in.strikeGroup(f, member) })
		}
	default:
		if !in.busy[c.broker] && in.pacer.Begin(f, time.Since(in.began)) {
			in.busy[c.broker] = true
			in.running.Go(func() { in.runOutage(f, c.broker) })
		}
	}
}

func (c *connection) reset(f appfault.Fault, text string) {
	if c.injector.isActive() && c.proxied.Reset() {
		c.injector.events.fault(f, text)
	}
}

func (c *connection) resetLater(f appfault.Fault) {
	in := c.injector
	sleep(in.ctx, f.Delay)
	in.mu.Lock()
	defer in.mu.Unlock()
	c.reset(f, fmt.Sprintf("a connection to broker %d resets", c.broker))
}

func (c *connection) loseResponse(f appfault.Fault, size int) (arriving int, isLost bool) {
	in := c.injector
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.isActive() {
		return 0, false
	}
	text := fmt.Sprintf("a response from broker %d is lost", c.broker)
	if f.Kind == appfault.HalfResponse && size > 1 {
		arriving = 1 + f.Rand().IntN(size-1)
		text += fmt.Sprintf(" after %d of its bytes", arriving)
	}
	in.events.fault(f, text+", and the connection resets")
	return arriving, true
}
