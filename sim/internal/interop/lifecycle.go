package interop

import (
	"fmt"
	"strings"

	"github.com/weirmq/weir/check"
	"github.com/weirmq/weir/sim/internal/queueclient"
)

// lifecycle is a series of requests on resources that no other client names, so each response is known in advance. It
// stops at the first request that a fault keeps from its response, and its further steps then do nothing.
type lifecycle struct {
	*Client
	name    string // of its resources; "$" in a request or an expectation stands for it
	stopped bool
	broker  string // of the last response
}

func (c *Client) runLifecycle() {
	c.resources++
	l := &lifecycle{Client: c, name: fmt.Sprint(sharedName, "-", c.resources, "x")}
	pick(c.Rand,
		l.sqsQueue, l.sqsFIFO, l.sqsMistakes, l.mnsQueue, l.mnsTopic, l.mnsMistakes, l.amqpQueue, l.amqpMistakes,
		l.rocketMQStartup, l.rocketMQMistakes, l.sqsFailingMessage,
	)()
	if !l.stopped {
		c.w.Count(WorkLifecycles)
	}
}

func (l *lifecycle) named(text string) string { return strings.ReplaceAll(text, "$", l.name) }

// require checks a response for each of some texts, or for its absence if it begins with "!".
func (l *lifecycle) require(what string, reply queueclient.Reply, response string, texts ...string) {
	l.stopped, l.broker = !l.expect(what, reply), reply.Broker
	for _, text := range texts {
		wanted, absent := strings.CutPrefix(l.named(text), "!")
		if !l.stopped && strings.Contains(response, wanted) == absent {
			l.w.Violated("%s: expected %s in the response of %s: %s", l.named(what), l.named(text), reply.Broker, response)
		}
	}
}

// requireListed is require for a listing. A broker lists what it knows, so it must be the one of the step before.
func (l *lifecycle) requireListed(what string, reply queueclient.Reply, response string, texts ...string) {
	if reply.Broker != l.broker {
		l.stopped = true
		return
	}
	l.require(what, reply, response, texts...)
}

// requireRefused checks that a request was refused with a code.
func (l *lifecycle) requireRefused(what string, reply queueclient.Reply, code string) {
	if l.expect(l.named(what), reply, code) {
		l.w.Violated("%s was accepted by %s; expected %s", l.named(what), reply.Broker, code)
	}
	l.stopped = reply.Outcome != check.Failed || reply.Code != code
}

// between returns what follows the first start in a text, up to end.
func between(text, start, end string) string {
	_, rest, _ := strings.Cut(text, start)
	value, _, _ := strings.Cut(rest, end)
	return value
}

// some returns a few consecutive rows of a table, so that a lifecycle stays short.
func some[Row any](l *lifecycle, rows []Row) []Row {
	const n = 10
	first := l.Rand.IntN(len(rows))
	return append(rows, rows...)[first:][:min(n, len(rows))]
}
