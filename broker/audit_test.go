package broker_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/amqpwire"
	"github.com/weirmq/weir/internal/manage"
	"github.com/weirmq/weir/internal/tenant"
	"github.com/weirmq/weir/metadata"
)

// assertLogged takes "REQUEST NAME" for each change since the last call, all of which ann has made at one listener.
func (s scene) assertLogged(listener string, want ...string) {
	s.t.Helper()
	var got []string
	for _, change := range s.g.changes {
		got = append(got, strings.TrimSpace(change["request"]+" "+change["name"]))
		assert.Subset(s.t, change,
			map[string]string{"principal": "User:ann", "client": "clients", "listener": listener, "confirmed": "true"})
	}
	assert.Equal(s.t, want, got)
	s.g.changes = nil
}

func TestChangesOfQueuesAreLoggedInEveryProtocol(t *testing.T) {
	g := newGuardedTopic(t)
	g.changes = nil
	g.play(func(s scene) {
		k := s.annOnAMQP()
		for range 2 { // a repetition changes nothing
			k.call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: "q:1", Durable: true})
			k.call(amqpwire.Method{ID: amqpwire.ExchangeDeclare, Exchange: "x", Text: "direct"})
			k.call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: "q:1", Exchange: "x"})
		}
		k.publish("x", "")
		k.call(amqpwire.Method{ID: amqpwire.QueuePurge, Queue: "q:1"})
		k.call(amqpwire.Method{ID: amqpwire.QueueUnbind, Queue: "q:1", Exchange: "x"})
		k.call(amqpwire.Method{ID: amqpwire.ExchangeDelete, Exchange: "x"})
		s.assertLogged("AMQP",
			"CreateQueue q:1", "CreateExchange x", "Bind x", "PurgeQueue q:1", "Unbind x", "DeleteExchange x")

		login := "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("ann:pw")) + "\r\n"
		for _, line := range []string{
			"PUT /api/vhosts/v", "PUT /api/queues/v/q", "DELETE /api/queues/v/q/contents", "DELETE /api/vhosts/v",
			"DELETE /api/vhosts/missing",
		} {
			w := s.web(guardedManagementPort)
			w.write(w.head(line, login, 0))
			w.response()
		}
		s.assertLogged("API", "PutVirtualHost v", "CreateQueue vhost-v--q", "PurgeQueue vhost-v--q",
			"DeleteQueue vhost-v--q", "DeleteVirtualHost v")

		for _, line := range []string{"PUT /queues/m", "PUT /queues/m?metaoverride=true", "PUT /topics/t"} {
			s.web(signedPort).signed(g.key, line)
		}
		assert.Equal(t, g.key.id, g.changes[0]["access_key"])
		s.assertLogged("MNS", "CreateQueue m", "AlterQueue m", "CreateExchange t")

		s.annOnRemoting().call(105, 0, "", "topic=r")
		s.assertLogged("SIGNED", "CreateTopic r")
		grpc := s.annOnGRPC()
		grpc.topic.Name = "g"
		grpc.route()
		s.assertLogged("GRPC", "CreateTopic g")

		command := kmsg.NewPtrDescribeClusterRequest()
		command.UnknownTags.Set(manage.Tag, (&manage.Request{Op: manage.Purge, Name: "q:1"}).Encode())
		ask[kmsg.Response](s.annOnKafka(), command)
		s.assertLogged("USERS", "PurgeQueue q:1")
	})
}

func TestChangesOverKafkaAreLogged(t *testing.T) {
	g := newGuardedTopic(t)
	g.play(func(s scene) {
		s.rule("allow ann CLUSTER kafka-cluster")
		s.sendSecret()
		g.changes = nil
		k := s.annOnKafka()
		k.topic("t", 1)
		ask[kmsg.Response](k, metadataOf(12, true, "automatic"))
		ask[kmsg.Response](k, &kmsg.CreatePartitionsRequest{
			Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 2}},
		})
		ask[kmsg.Response](k, &kmsg.DeleteTopicsRequest{Version: 1, TopicNames: []string{"t", "missing"}})
		k.deleteTo(wireTopic, 1)
		s.assertLogged("USERS",
			"CreateTopic t", "CreateTopic automatic", "CreatePartitions t", "DeleteTopic t", "DeleteRecords orders")

		trial := alterOf(setting("retention.ms", "1"))
		trial.ValidateOnly = true
		k.altered(trial)
		k.setConfig("retention.ms", "60000")
		assert.Equal(t, "retention.ms=60000", g.changes[0]["detail"])
		k.altered(alterOfGroup("g", setting("share.auto.offset.reset", "earliest")))
		k.setDefault("log.retention.ms", "60000")
		s.assertLogged("USERS", "AlterTopic orders", "AlterGroup g", "AlterBrokers")

		key, _ := k.createKey("bob")
		assert.Equal(t, "set SCRAM-SHA-256, set access-key:"+key.id, g.changes[0]["detail"])
		k.allow("bob READ TOPIC t")
		k.revoke(new("t"))
		k.changePayer("a", tenant.Create)
		s.assertLogged("USERS", "AlterUser bob", "CreateACL t", "DeleteACL t", "AlterTenant a")

		k = s.groupCoordinator().annOnKafka()
		untilNoError[kmsg.Response](k, commitOf(8, "g", "", -1, 1, ""))
		k.committed(commitOf(8, "g", "", -1, 0, broker.ResetMetadata))
		ask[kmsg.Response](k, &kmsg.DeleteGroupsRequest{Groups: []string{"g"}})
		s.assertLogged("USERS", "ResetOffset g", "DeleteGroup g")
	})
}

func TestAdoptingADeadLetterStrategyIsLogged(t *testing.T) {
	g := newGuardedTopic(t)
	g.declareAsEarlierRelease("old")
	g.changes = nil
	g.play(func(s scene) {
		k := rabbit{s.annOnAMQP()}
		k.declare("old", parksForDLX)
		k.declare("old", parksForDLX)
		s.assertLogged("AMQP", "AlterQueue old")
	})
}

func TestReconnectingADeadLetterQueueIsLogged(t *testing.T) {
	g := newGuarded(t, metadata.LevelNewest)
	withDeadLetters := func(s *bus.Settings) { s.DeadLetter = bus.DeadLetter{Queue: "dead", MaxReceives: 1} }
	g.declare("dead", nil)
	g.declare(wireTopic, withDeadLetters)
	g.remove("dead")
	g.declare("dead", nil)
	g.do(g.via, func(c *wire) { c.rule("allow ann TOPIC *") })
	g.user = "ann"
	g.changes = nil
	for range 2 { // a repetition changes nothing
		require.False(t, get(g.queues, func(c bus.Client, sc *host.Scope) (bool, error) {
			settings := bus.DefaultSettings()
			withDeadLetters(&settings)
			_, created, err := c.Declare(sc, wireTopic, settings)
			return created, err
		}))
	}
	if assert.Len(t, g.changes, 1) {
		assert.Subset(t, g.changes[0], map[string]string{"request": "AlterQueue", "name": wireTopic})
	}
}
