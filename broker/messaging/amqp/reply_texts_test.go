package amqp_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
)

func TestRepliesHaveTheTextsThatLibrariesMatch(t *testing.T) {
	testrig.NewAMQPWithAPI(t, 1).WithAMQP(func(k testrig.AMQPClient) {
		k.API("PUT", "vhosts/eu.shop", "", "201")
		for _, vhost := range []string{"/", "eu.shop"} {
			checkReplyTexts(t, " in vhost '"+vhost+"'", func() testrig.AMQPClient {
				handshake := amqpconn.Handshake{Credentials: amqpconn.Plain("guest", "pw"), VirtualHost: vhost}
				return testrig.AMQPClient{Client: k.Dial(testrig.AMQPPort)}.Open(handshake)
			})
		}
		k.PublishBody("", "q", string(make([]byte, queuedef.AMQPBodyMax+1)))
		assert.Contains(t, k.Next().Text, "message size 16777217 is larger than configured max size 16777216")
	})
}

func checkReplyTexts(t *testing.T, in string, connect func() testrig.AMQPClient) {
	owner := connect()
	owner.Declare("q", "")
	owner.Fill("q", "body")
	owner.Declare("busy", "")
	owner.Consume("busy", "")
	owner.Call(amqpMethod{ID: wire.QueueDeclare, Queue: "own", Exclusive: true})
	owner.Call(amqpMethod{ID: wire.ExchangeDeclare, Exchange: "x", Text: "direct", Internal: true})
	owner.Bind("q", "x", "")
	noQueue := "NOT_FOUND - no queue 'no:pe'" + in
	noExchange := "NOT_FOUND - no exchange 'nope'" + in
	for _, c := range []struct {
		request amqpMethod
		want    string
	}{
		{amqpMethod{ID: wire.QueueDeclare, Queue: "no:pe", Passive: true}, noQueue},
		{amqpMethod{ID: wire.BasicConsume, Queue: "no:pe"}, noQueue},
		{amqpMethod{ID: wire.BasicGet, Queue: "no:pe"}, noQueue},
		{amqpMethod{ID: wire.QueuePurge, Queue: "no:pe"}, noQueue},
		{amqpMethod{ID: wire.QueueBind, Queue: "no:pe", Exchange: "x"}, noQueue},
		{amqpMethod{ID: wire.QueueBind, Queue: "q", Exchange: "nope"}, noExchange},
		{amqpMethod{ID: wire.ExchangeBind, Destination: "nope", Exchange: "x"}, noExchange},
		{amqpMethod{ID: wire.ExchangeDeclare, Exchange: "nope", Passive: true}, noExchange},
		{amqpMethod{ID: wire.BasicPublish, Exchange: "nope"}, noExchange},
		{amqpMethod{ID: wire.BasicPublish, Exchange: "x"}, "cannot publish to internal exchange 'x'" + in},
		{amqpMethod{ID: wire.QueueDeclare, Queue: "q"}, "inequivalent arg 'durable' for queue 'q'" + in + ": received"},
		{amqpMethod{ID: wire.ExchangeDeclare, Exchange: "x", Text: "topic"}, "arg 'type' for exchange 'x'" + in},
		{amqpMethod{ID: wire.BasicGet, Queue: "own"}, "cannot obtain exclusive access to locked queue 'own'" + in},
		{amqpMethod{ID: wire.BasicConsume, Queue: "busy", Exclusive: true}, "queue 'busy'" + in + " in exclusive use"},
		{amqpMethod{ID: wire.QueueDelete, Queue: "busy", IfUnused: true}, "queue 'busy'" + in + " in use"},
		{amqpMethod{ID: wire.QueueDelete, Queue: "q", IfEmpty: true}, "queue 'q'" + in + " not empty"},
		{amqpMethod{ID: wire.ExchangeDelete, Exchange: "x", IfUnused: true}, "exchange 'x'" + in + " in use"},
	} {
		k := connect()
		if c.request.ID == wire.BasicPublish {
			k.Publish(c.request.Exchange, "")
		} else {
			k.Post(c.request)
		}
		assert.Contains(t, k.Next().Text, c.want)
	}
}

func TestADenialNamesRabbitMQsPermission(t *testing.T) {
	testrig.NewACLCluster(t).WithClients(func(s testrig.ACLClients) {
		refused := func(request amqpMethod, want string) {
			k := s.AnnOnAMQP()
			k.Post(request)
			assert.Contains(t, k.Next().Text, want+" in vhost '/' refused for user 'ann': User:ann lacks")
		}
		refused(amqpMethod{ID: wire.BasicConsume, Queue: "q"}, "read access to queue 'q'")
		refused(amqpMethod{ID: wire.ExchangeDelete, Exchange: "x"}, "configure access to exchange 'x'")
	})
}
