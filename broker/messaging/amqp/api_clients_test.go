package amqp_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/internal/host"
)

// onTwoBrokers runs a script with a connection to each broker of a cluster that has the queue q.
func onTwoBrokers(t *testing.T, script func(here, there testrig.AMQPClient)) {
	q := testrig.NewAMQPWithAPI(t, 2)
	q.WithAMQP(func(k testrig.AMQPClient) {
		k.Declare("q", "")
		script(k, k.To(q.Other(q.Via)).AMQP())
	})
}

// listColumn returns a column of a listing that holds text.
func listColumn(k testrig.AMQPClient, path, name string) (cells []string) {
	var rows []map[string]string
	response := k.StartAPI("GET", path+"?columns="+name, "").Response()
	k.Must(json.Unmarshal([]byte(strings.TrimPrefix(response, "200 ")), &rows))
	for _, row := range rows {
		cells = append(cells, row[name])
	}
	return cells
}

// annsAPI is AMQPClient.API for the user ann.
func annsAPI(s testrig.ACLClients, method, path, members, pattern string) {
	s.T.Helper()
	login := "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("ann:pw")) + "\r\n"
	body := "{" + members + "}"
	w := s.HTTP(testrig.ManagementPort)
	w.Write(w.Head(method+" /api/"+path, login, len(body)) + body)
	assert.Regexp(s.T, "^"+pattern, w.Response(), path)
}

const (
	apiPublish = "exchanges/%2F/amq.default/publish"
	apiGet     = "queues/%2F/q/get"
	messageToQ = `"routing_key":"q","payload":"a","payload_encoding":"string"`
)

func getting(count int, mode string) string {
	return fmt.Sprintf(`"count":%d,"ackmode":%q,"encoding":"auto"`, count, mode)
}

func TestMessageRatesAreThoseOfTheWholeCluster(t *testing.T) {
	onTwoBrokers(t, func(here, there testrig.AMQPClient) {
		here.Declare("idle", "")
		here.Fill("q", testrig.Numbered(10)...)
		there.Fill("q", testrig.Numbered(20)...)
		there.PublishWith(amqpMethod{Key: "nowhere"}, amqpwire.Properties{}, "a")
		here.Post(amqpMethod{ID: amqpwire.BasicReject, Tag: here.Hold("q"), Requeue: true})
		here.Flush()
		there.Post(amqpMethod{ID: amqpwire.BasicAck, Tag: there.Hold("q")})
		here.Sleep(6 * time.Second)
		for _, k := range []testrig.AMQPClient{here, there} {
			k.API("GET", "queues/%2F/q", "",
				`200 .*"ack":1,.*"deliver_get":2,.*"publish":30,"publish_details":{"rate":6.0},"redeliver":1,`)
			k.API("GET", "overview", "", `200 .*"drop_unroutable":1,.*"publish":31,"publish_details":{"rate":6.2}`)
			k.API("GET", "exchanges/%2F/amq.default", "", `200 .*"publish_in":31,.*"publish_out":30,`)
		}
		here.Declare("z", "")
		here.API("GET", "queues?columns=name&sort=message_stats.publish_details.rate", "", `200 .*"z"},{"name":"q"}\]`)
		here.Sleep(2 * time.Minute)
		here.API("GET", "queues", "", `200 .*"publish":30,"publish_details":{"rate":0.0}`)
		here.API("DELETE", "queues/%2F/q", "", "204")
		here.API("PUT", "queues/%2F/q", "", "201")
		here.API("GET", "queues/%2F/q?columns=message_stats", "", "200 {}")
	})
}

func TestConnectionsAreListedAndClosedThroughAnyBroker(t *testing.T) {
	const consumers = 500 // more than one page of a broker
	onTwoBrokers(t, func(here, there testrig.AMQPClient) {
		var tags []string
		for i := range consumers {
			tags = append(tags, fmt.Sprintf("%04d", i))
			there.Call(amqpMethod{ID: amqpwire.BasicConsume, Queue: "q", Consumer: tags[i]})
		}
		assert.Equal(t, tags, listColumn(here, "consumers/%2F", "consumer_tag"))
		here.API("GET", "overview", "", `200 .*"channels":2,"connections":2,"consumers":500`)
		here.API("GET", "queues/%2F/q", "", `200 .*"consumer_tag":"0499"`)
		here.API("DELETE", "connections/username//", "", "404")
		here.API("DELETE", "connections/username/nobody", "", "204")
		names := listColumn(here, "connections", "name")
		assert.Len(t, names, 2)
		for _, name := range names {
			path := "connections/" + url.PathEscape(name)
			here.API("GET", path, "", `200 .*"channels":1,.*"port":`+testrig.AMQPPort)
			here.API("GET", path+"/channels", "", `200 \[.*"number":1,`)
			here.API("GET", "channels/"+url.PathEscape(name+" (1)"), "", `200 .*"consumer_details":\[`)
			here.API("DELETE", path, "", "204")
			here.API("GET", path, "", "404")
		}
		here.Closes(amqpwire.ConnectionForced)
		there.Closes(amqpwire.ConnectionForced)
	})
}

func TestEachAckModeOfAGet(t *testing.T) {
	for mode, want := range map[string]struct{ left, dead []string }{
		"ack_requeue_true":     {left: []string{"a", "b", "c"}},
		"reject_requeue_true":  {left: []string{"a", "b", "c"}},
		"ack_requeue_false":    {left: []string{"c"}},
		"reject_requeue_false": {left: []string{"c"}, dead: []string{"a", "b"}},
	} {
		onTwoBrokers(t, func(here, there testrig.AMQPClient) {
			here.Declare("jobs", `"x-dead-letter-exchange":"","x-dead-letter-routing-key":"q"`)
			here.Fill("jobs", "a", "b", "c")
			there.API("POST", "queues/%2F/jobs/get", getting(2, mode),
				`200 .*"message_count":2,.*"payload":"a".*"message_count":1,.*"payload":"b"`)
			here.Yields("jobs", want.left...)
			here.Yields("q", want.dead...)
		})
	}
}

func TestAGetThatTheBrokerInterruptsRemovesNothing(t *testing.T) {
	const messages = 500
	hasTakenSome := regexp.MustCompile(`"get_no_ack":[1-9]`)
	q := testrig.NewAMQPWithAPI(t, 2)
	q.WithAMQP(func(k testrig.AMQPClient) {
		k.Declare(testrig.Topic, "")
		k.Fill(testrig.Topic, testrig.Numbered(messages)...)
	})
	q.Via = q.Owner()
	remote := q.Other(q.Via) // each message takes it a round trip
	q.WithAMQP(func(k testrig.AMQPClient) {
		path := "queues/%2F/" + testrig.Topic
		get := k.To(remote).AMQP().StartAPI("POST", path+"/get", getting(messages, "ack_requeue_false"))
		for !hasTakenSome.MatchString(k.StartAPI("GET", path, "").Response()) {
			k.Sleep(time.Millisecond)
		}
		remote.On(0, func(*host.Scope) { remote.Broker.SuspendClients("a test") })
		assert.Regexp(t, "^503 .*removed no message", get.Response())
		k.Sleep(5 * time.Second)
		k.API("GET", path, "", fmt.Sprintf(`200 .*"messages_ready":%d,`, messages))
	})
}

func TestBadPublishesAndGetsChangeNothing(t *testing.T) {
	onTwoBrokers(t, func(k, _ testrig.AMQPClient) {
		k.Fill("q", "kept")
		k.Declare("full", `"x-max-length":0,"x-overflow":"reject-publish"`)
		for _, change := range []string{
			`"payload":null`, `"payload":7`, `"payload_encoding":"base64"`, `"payload_encoding":"hex"`, `"routing_key":"full"`,
			`"routing_key":"` + strings.Repeat("k", 256) + `"`, `"properties":{"priority":256}`,
			`"properties":{"expiration":"soon"}`, `"properties":{"headers":"a"}`, `"properties":{"type":1}`,
		} {
			k.API("POST", apiPublish, messageToQ+","+change, "400")
		}
		k.API("POST", "exchanges/%2F/missing/publish", messageToQ, "404")
		k.API("POST", "exchanges/%2F/amq.topic/publish", messageToQ, `200 {"routed":false}`)
		for _, change := range []string{`"count":-1`, `"count":null`, `"ackmode":"ack"`, `"encoding":""`, `"truncate":"x"`} {
			k.API("POST", apiGet, getting(1, "ack_requeue_false")+","+change, "400")
		}
		k.Yields("q", "kept")
	})
}

func TestAdministrationNeedsRightsAndIsLogged(t *testing.T) {
	testrig.NewACLCluster(t).WithClients(func(s testrig.ACLClients) {
		s.Rule("allow ann TOPIC q")
		client := s.Elsewhere().AnnOnAMQP()
		s.Cluster.Changes = nil
		annsAPI(s, "POST", apiPublish, messageToQ, `200 {"routed":false}`)
		annsAPI(s, "PUT", "queues/%2F/q", "", "201")
		annsAPI(s, "POST", apiGet, getting(1, "ack_requeue_true"), `200 \[\]`)
		annsAPI(s, "POST", apiPublish, messageToQ, "200")
		annsAPI(s, "POST", apiPublish, messageToQ+`,"properties":{"user_id":"bob"}`, "400")
		annsAPI(s, "POST", apiPublish, messageToQ+`,"routing_key":"other"`, "401")
		annsAPI(s, "POST", "exchanges/%2F/amq.topic/publish", messageToQ, "401")
		annsAPI(s, "POST", "queues/%2F/other/get", getting(1, "ack_requeue_true"), "401")
		annsAPI(s, "GET", "exchanges/%2F/amq.default?columns=message_stats", "", "200 {}")
		annsAPI(s, "GET", "connections", "", `200 \[\]`)
		annsAPI(s, "DELETE", "connections/username/ann", "", "401")
		s.AssertLogged("API", "CreateQueue q", "PublishMessage amq.default")

		s.Rule("allow ann CLUSTER kafka-cluster")
		blinding := testrig.Allowing("ann DESCRIBE CLUSTER kafka-cluster") // closing needs only Alter
		blinding.Creations[0].PermissionType = kmsg.ACLPermissionTypeDeny
		assert.Empty(t, testrig.ErrorCodesOf(testrig.Ask[kmsg.Response](s.Client, blinding)))
		annsAPI(s, "GET", "connections", "", `200 \[\]`)
		s.Cluster.Changes = nil
		annsAPI(s, "POST", apiGet, getting(1, "ack_requeue_true"), "200")
		annsAPI(s, "POST", apiGet, getting(1, "ack_requeue_false"), "200")
		s.AssertLogged("API", "RequeueMessages q", "RemoveMessages q")
		annsAPI(s, "DELETE", "connections/username/ann", "", "204")
		client.Closes(amqpwire.ConnectionForced)
		if assert.Len(t, s.Cluster.Changes, 1) {
			assert.Subset(t, s.Cluster.Changes[0], map[string]string{"request": "Disconnect", "principal": "User:ann"})
		}
	})
}
