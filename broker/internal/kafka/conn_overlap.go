package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
)

// latestRequests counts back from the last request that a connection has received.
type latestRequests struct {
	produces    int // Produce requests in a row
	independent int // Produce, AddPartitionsToTxn and AddOffsetsToTxn requests in a row
}

// note counts a request. It returns how many of the requests just before it may take effect after it.
func (l *latestRequests) note(key kmsg.Key) (passable int) {
	switch key {
	case kmsg.Produce: // the reader begins it anyway
		l.produces++
		l.independent++
	case kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn:
		passable = l.independent
		*l = latestRequests{independent: l.independent + 1}
	case kmsg.TxnOffsetCommit: // it may rely on an addition, and replaces earlier offsets
		passable = l.produces
		*l = latestRequests{}
	default:
		*l = latestRequests{}
	}
	return passable
}

// startEarly runs the handler of a transaction's request in a task, if it depends on none of the requests that are
// ahead of it on the connection. librdkafka sends its additions together, and then its records and offsets. Each
// would otherwise begin its write only when the previous one's is durable. The reader calls it for every request,
// before it passes the request to the responder.
func (c *conn) startEarly(call *call) {
	passable := c.latest.note(kmsg.Key(call.key))
	if passable == 0 || call.done {
		return
	}
	ahead := int(c.inFlight.Load()) - 1
	if ahead == 0 || ahead > min(passable, overlapMax) {
		return
	}
	started := &host.Future[reply]{}
	started.Init(c.srv.h)
	call.started = started
	c.srv.h.Go(c.sc, "broker.enroll", func(sc *host.Scope) {
		started.Complete(call.api.finish(c.srv, sc, call))
	})
}
