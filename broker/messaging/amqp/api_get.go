package amqp

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/weirmq/weir/broker/internal/access"
	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
)

const (
	// A get takes no further message once its response needs gottenBytesMax of memory, or after apiStall.
	gottenBytesMax = 32 << 20
	// gottenBytes is the memory of a message in a response, besides its text.
	gottenBytes = 512
	// encodingCopies is how many times its size a payload takes in addition while it is written as JSON.
	encodingCopies = 3
)

var errGetInterrupted = errors.New("the broker is closing the connection, and has removed no message; try again")

var ackModes = map[string]verdict{
	"ack_requeue_true": requeued, "reject_requeue_true": requeued,
	"ack_requeue_false": accepted, "reject_requeue_false": rejected,
}

// looseInt is a number that may also be a JSON string, as rabbitmqadmin sends it.
type looseInt int

func (n *looseInt) UnmarshalJSON(text []byte) error {
	if string(text) == "null" {
		return nil
	}
	parsed, err := strconv.Atoi(string(bytes.Trim(text, `"`)))
	if err != nil || parsed < 0 {
		return fmt.Errorf("expected a whole number from 0 on, not %.40s", text)
	}
	*n = looseInt(parsed)
	return nil
}

type getRequest struct {
	Count    *looseInt `json:"count"`
	AckMode  string    `json:"ackmode"`
	Encoding string    `json:"encoding"`
	Truncate looseInt  `json:"truncate"`
}

func (r *getRequest) check() error {
	switch {
	case r.Count == nil:
		return precondition("the body needs count, ackmode and encoding")
	case ackModes[r.AckMode] == undecided:
		return precondition("ackmode must be ack_requeue_true, ack_requeue_false, reject_requeue_true " +
			"or reject_requeue_false")
	case r.Encoding != "auto" && r.Encoding != "base64":
		return precondition("encoding must be auto or base64")
	}
	return nil
}

type gottenMessage struct {
	Bytes       int             `json:"payload_bytes"`
	Redelivered bool            `json:"redelivered"`
	Exchange    string          `json:"exchange"`
	Key         string          `json:"routing_key"`
	Left        int             `json:"message_count"`
	Properties  shownProperties `json:"properties"`
	Payload     string          `json:"payload"`
	Encoding    string          `json:"payload_encoding"`
}

func (r *getRequest) show(from *source, d *bus.Delivery) gottenMessage {
	var m wire.Method
	properties := describe(&m, from, d)
	shown := gottenMessage{
		Bytes: len(d.Body), Redelivered: m.Redelivered, Exchange: m.Exchange, Key: m.Key,
		Properties: showProperties(&properties),
	}
	payload := d.Body[:min(len(d.Body), int(r.Truncate))]
	if r.Encoding == "auto" && utf8.Valid(payload) && !swellsInJSON(payload) {
		shown.Payload = string(payload)
		shown.Encoding = "string"
	} else {
		shown.Payload = base64.StdEncoding.EncodeToString(payload)
		shown.Encoding = "base64"
	}
	return shown
}

// swellsInJSON reports whether escaping would more than double a large text, as it does one of zeros. Writing that
// would take far more memory than the response has reserved.
func swellsInJSON(text []byte) bool {
	const escapeGrowth = len(`\u0000`) - 1
	growth := 0
	for _, c := range text {
		if c < ' ' || c == '<' || c == '>' || c == '&' {
			growth += escapeGrowth
		}
	}
	return growth > len(text)+apiStepBytes
}

// getter serves one request for messages. It holds all of them until the end, or it would get a requeued one again.
type getter struct {
	k       *apiCall
	request getRequest
	verdict verdict
	from    source
	held    bus.Channel

	messages []gottenMessage
	acks     []bus.Ack
	largest  int // of the payloads
}

func getMessages(k *apiCall) (any, error) {
	request := getRequest{Truncate: math.MaxInt}
	if err := cmp.Or(k.decode(&request), request.check()); err != nil {
		return nil, err
	}
	info, err := k.lookUp(k.path["queue"])
	if err != nil {
		return nil, err
	}
	g := &getter{
		k: k, request: request, verdict: ackModes[request.AckMode],
		from: source{queue: queueOf(&info), counted: isQuorum(&info)},
		held: k.bus.NewChannel(func(error) {}), // settling reports a loss too
	}
	defer g.held.Close()
	err = g.takeAll()
	switch {
	case err != nil && len(g.messages) == 0:
		return nil, err
	case err != nil:
		k.warn("the response has only the first messages: " + refusal(err).Reason)
	}
	left, _, _ := k.count(g.from.queue) // the count is only a hint, so an error must not lose the messages
	for i := range g.messages {
		g.messages[i].Left = int(left) + len(g.messages) - 1 - i
	}
	if k.sc.Err() != nil { // the broker is closing the connection, so the client might never get the messages
		g.giveBack()
		return nil, errGetInterrupted
	}
	if g.settle() != nil { // they may be gone nevertheless, so the client must get them
		k.warn("the messages may be delivered again")
	}
	return listOf(g.messages), nil
}

func (g *getter) takeAll() error {
	k := g.k
	until := k.s.h.Now().Add(apiStall)
	for len(g.messages) < int(*g.request.Count) {
		if k.listedBytes >= gottenBytesMax || k.s.h.Now() >= until {
			return precondition("a get is limited to %d bytes of memory and %v", gottenBytesMax, apiStall)
		}
		deliveries, err := g.held.Get(k.sc, g.from.queue)
		if len(deliveries) == 0 {
			if err == nil {
				k.s.traffic.count(g.from.queue.ID, eventGetEmpty, 1)
			}
			return err
		}
		if err := g.add(&deliveries[0]); err != nil {
			g.held.Settle(g.from.queue, bus.Ack{Receipt: deliveries[0].Receipt, Return: true})
			return err
		}
		k.s.traffic.countDeliveries(g.from.queue.ID, deliveryEvent(true, g.verdict == accepted), deliveries)
	}
	return nil
}

// add puts a message into the response if there is memory for it now. The message exists already, so it would be
// outside every budget during a wait.
func (g *getter) add(d *bus.Delivery) error {
	k := g.k
	shown := g.request.show(&g.from, d)
	growth := max(0, len(shown.Payload)-g.largest) // only one message is written at a time
	g.largest += growth
	k.listedBytes += gottenBytes + len(shown.Payload) + len(shown.Properties) + encodingCopies*growth
	if k.listedBytes > apiSmallBytes && !k.listed.TryResize(k.listedBytes) {
		return errBusy
	}
	g.messages = append(g.messages, shown)
	g.acks = append(g.acks, bus.Ack{Receipt: d.Receipt, Accept: g.verdict == accepted, Reject: g.verdict == rejected})
	return nil
}

// giveBack returns all messages to the queue, without counting their delivery.
func (g *getter) giveBack() {
	for i, ack := range g.acks {
		g.acks[i] = bus.Ack{Receipt: ack.Receipt, Return: true}
	}
	g.held.Settle(g.from.queue, g.acks...)
}

func (g *getter) settle() error {
	k := g.k
	g.held.Settle(g.from.queue, g.acks...)
	if len(g.acks) == 0 {
		return g.held.AwaitApplied(k.sc)
	}
	action := "RemoveMessages"
	await := g.held.Flush
	if g.verdict == requeued {
		action = "RequeueMessages"
		await = g.held.AwaitApplied
	}
	err := await(k.sc)
	if err != nil {
		err = bus.ErrUnknownOutcome
	}
	k.client.LogChange(access.Change{
		Action: action, Name: k.client.Namespace.Add(k.vhost.Prefix() + g.from.queue.Name),
		Detail: fmt.Sprintf("%d with %s", len(g.acks), g.request.AckMode),
	}, err)
	return err
}
