package workload

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/sim/internal/story"
)

// transcript keeps, for the story of a recorded run, what the clients of features without a history do. A nil one keeps
// nothing.
type transcript struct {
	c      *Crowd
	events []story.Event
}

// request notes a Kafka request. resp is nil if it got no response.
func (t *transcript) request(client, addr string, req kmsg.Request, resp kmsg.Response) {
	if t == nil || req.Key() == int16(kmsg.Metadata) { // it lists every topic, so it would concern every failure
		return
	}
	if routed, ok := req.(*routedRequest); ok {
		req = routed.Request
	}
	title, parts := kmsg.NameForKey(req.Key())+" to "+machineOf(addr), []reflect.Value{reflect.ValueOf(req)}
	if resp == nil {
		title += ", without a response:"
	} else {
		parts = append(parts, reflect.ValueOf(resp))
	}
	t.events = append(t.events, story.Describe(t.c.w.Now(), client, title, parts...))
}

// Note adds a line to the story of a crowd's run, if that is recorded.
func Note(c *Crowd, source, text string) { c.transcript.note(source, text) }

func (t *transcript) note(source, text string) {
	if t != nil {
		t.events = append(t.events, story.Note(t.c.w.Now(), source, text))
	}
}
