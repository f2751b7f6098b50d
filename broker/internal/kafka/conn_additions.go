package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
)

// startAddition runs the handler of an AddPartitionsToTxn or AddOffsetsToTxn request in a task, if only such requests
// are ahead of it on the connection. librdkafka sends both at once, and the second would otherwise begin its write only
// when the first one's is durable. They may take effect in any order. The reader calls it for every request, before it
// passes the request to the responder.
func (c *conn) startAddition(call *call) {
	key := kmsg.Key(call.key)
	if call.done || key != kmsg.AddPartitionsToTxn && key != kmsg.AddOffsetsToTxn {
		c.additions = 0
		return
	}
	ahead := int(c.inFlight.Load()) - 1
	followsOnlyAdditions := ahead <= c.additions
	c.additions++
	if ahead == 0 || ahead >= overlapMax || !followsOnlyAdditions {
		return
	}
	started := &host.Future[reply]{}
	started.Init(c.srv.h)
	call.started = started
	c.srv.h.Go(c.sc, "broker.enroll", func(sc *host.Scope) {
		started.Complete(call.api.finish(c.srv, sc, call))
	})
}
