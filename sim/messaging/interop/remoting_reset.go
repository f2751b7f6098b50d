package interop

import (
	"fmt"

	"github.com/weirmq/weir/sim/messaging/remotingconn"
)

// WorkResets counts the resets whose consumer has reached the new offset.
const WorkResets = "resets of a running remoting consumer"

// resetGroupsMax bounds the groups that a run resets, because each gets a retry topic.
const resetGroupsMax = 3

// resetGroup is a group that one client uses once. The client stops at the first request that fails, so it always knows
// the group's offset.
type resetGroup struct {
	puller
	name string
}

// resetWhileConsuming rewinds a group whose consumer goes on to commit its old position, at any broker.
func (c puller) resetWhileConsuming() {
	g := resetGroup{c, fmt.Sprint(pullName, "-reset-", c.pulls.resetGroups)}
	c.pulls.resetGroups++
	f, ok := c.ask(remotingconn.GetMaxOffset, nil, g.fields()...)
	old := number(f, "offset") + 1 // above 0, even in an empty queue
	if !ok || !g.does(remotingconn.UpdateConsumerOffset, "commitOffset", old) {
		return
	}
	c.as.remoting.Roam()
	if !g.does(remotingconn.InvokeBrokerToResetOffset, "group", g.name, "offset", 0) {
		return
	}
	c.as.remoting.Move()
	if !g.does(remotingconn.UpdateConsumerOffset, "commitOffset", old) || !g.isAt(0) {
		return
	}
	if !g.pullsFrom(old, true) || !g.pullsFrom(0, false) {
		return
	}
	if g.does(remotingconn.UpdateConsumerOffset, "commitOffset", old) && g.isAt(old) {
		c.w.Count(WorkResets)
	}
}

func (g resetGroup) fields(more ...any) []any {
	return append([]any{"consumerGroup", g.name, "topic", pullName, "queueId", 0}, more...)
}

func (g resetGroup) does(code int, fields ...any) bool {
	_, ok := g.ask(code, nil, g.fields(fields...)...)
	return ok
}

func (g resetGroup) isAt(want int64) bool {
	f, ok := g.ask(remotingconn.QueryConsumerOffset, nil, g.fields()...)
	if ok && number(f, "offset") != want {
		g.w.Violated("after its reset, the remoting group %s has %v instead of offset %d", g.name, f.Fields, want)
	}
	return ok
}

// pullsFrom checks whether a pull is sent back to offset 0.
func (g resetGroup) pullsFrom(from int64, wantMoved bool) bool {
	if !g.as.remoting.KeepsRemoting() { // a new connection would learn of the reset only from its first commit
		return false
	}
	const ownFilter = 4
	f, ok := g.ask(remotingconn.PullMessage, nil, g.fields("queueOffset", from, "maxMsgNums", 1, "sysFlag", ownFilter)...)
	moved := f.Code == remotingconn.PullOffsetMoved && number(f, "nextBeginOffset") == 0
	if ok && moved != wantMoved {
		g.w.Violated("after a reset of %s to 0, a pull from %d has code %d and %v", g.name, from, f.Code, f.Fields)
	}
	return ok
}
