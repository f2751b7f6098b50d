package traffic

import (
	"encoding/binary"

	"github.com/weirmq/weir/fault/appfault"
)

const amqpGreeting = "AMQP\x00\x00\x09\x01"

// A frame has a type, a channel, the size of its payload, that payload and a last byte.
const (
	amqpMethodFrame = 1
	amqpSizeAt      = 3
	amqpPayloadAt   = 7
	amqpMethodEnd   = amqpPayloadAt + 4
)

var amqpFraming = framing{amqpSize, amqpMethodEnd}

func amqpSize(head []byte) int {
	if len(head) < amqpPayloadAt {
		return 0
	}
	return amqpPayloadAt + int(binary.BigEndian.Uint32(head[amqpSizeAt:])) + 1
}

type amqpMethod struct{ class, method uint16 }

var amqpRequests = map[amqpMethod]appfault.Moments{
	{40, 10}:  appfault.SetUp, // exchange.declare
	{40, 20}:  appfault.SetUp, // exchange.delete
	{40, 30}:  appfault.SetUp, // exchange.bind
	{50, 10}:  appfault.SetUp, // queue.declare
	{50, 20}:  appfault.SetUp, // queue.bind
	{50, 30}:  appfault.SetUp, // queue.purge
	{50, 40}:  appfault.SetUp, // queue.delete
	{60, 40}:  appfault.Send,  // basic.publish
	{60, 70}:  appfault.Poll,  // basic.get
	{60, 80}:  appfault.Ack,   // basic.ack
	{60, 90}:  appfault.Ack,   // basic.reject
	{60, 120}: appfault.Ack,   // basic.nack
	{90, 20}:  appfault.Send,  // tx.commit
}

var amqpResponses = map[amqpMethod]appfault.Moments{
	{60, 60}: appfault.Delivery, // basic.deliver
	{60, 71}: appfault.Delivery, // basic.get-ok
}

type amqp struct{ requests, responses frames }

func (a *amqp) request(data []byte) appfault.Moments {
	return a.requests.read(data, amqpFraming, func(head []byte) appfault.Moments { return amqpRequests[methodOf(head)] })
}

func (a *amqp) response(data []byte) appfault.Moments {
	return a.responses.read(data, amqpFraming, func(head []byte) appfault.Moments { return amqpResponses[methodOf(head)] })
}

func methodOf(head []byte) amqpMethod {
	if head[0] != amqpMethodFrame || len(head) < amqpMethodEnd {
		return amqpMethod{}
	}
	return amqpMethod{binary.BigEndian.Uint16(head[amqpPayloadAt:]), binary.BigEndian.Uint16(head[amqpPayloadAt+2:])}
}
