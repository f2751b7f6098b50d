package bus

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
)

// logChange logs an administrative change, unless the broker itself makes it. Callers leave out a declaration that has
// changed nothing, because clients repeat theirs whenever they connect.
func (c Client) logChange(action, name, detail string, outcome error) {
	if c.client != nil {
		c.client.LogChange(access.Change{Action: action, Name: name, Detail: detail}, outcome)
	}
}

func describeSettings(s Settings) string {
	text := fmt.Sprintf("lease %v, wait %v, delay %v, TTL %v, at most %d bytes",
		s.Lease, s.Wait, s.Delay, s.TTL, s.MaxBytes)
	if s.DeadLetter.Queue != "" {
		text += fmt.Sprintf(", dead letters to queue %s after %d receives", s.DeadLetter.Queue, s.DeadLetter.MaxReceives)
	}
	if s.DeadRoute.Enabled {
		text += ", dead letters to exchange " + cmp.Or(s.DeadRoute.Exchange, queuedef.DefaultExchange)
	}
	return text
}

func describeRouting(r Routing) string {
	text, _ := json.Marshal(r) // it has only strings and flags
	return string(text)
}

func describeEdge(e Edge) string {
	kind := "queue"
	if e.ToExchange {
		kind = "exchange"
	}
	return fmt.Sprintf("%s %s, key %s", kind, e.Destination, e.Key)
}
