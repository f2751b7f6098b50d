package broker_test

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

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/amqpwire"
	"github.com/weirmq/weir/metadata"
)

// onTwoBrokers runs a script with a connection to each broker of a cluster that has the queue q.
func onTwoBrokers(t *testing.T, level metadata.Level, script func(here, there rabbit)) {
	q := newRabbits(t, 2, level)
	q.asRabbit(func(k rabbit) {
		k.declare("q", "")
		script(k, rabbit{k.to(q.other(q.via)).amqp()})
	})
}

// column returns a column of a listing that holds text.
func (k rabbit) column(path, name string) (cells []string) {
	var rows []map[string]string
	response := k.startAPI("GET", path+"?columns="+name, "").response()
	k.must(json.Unmarshal([]byte(strings.TrimPrefix(response, "200 ")), &rows))
	for _, row := range rows {
		cells = append(cells, row[name])
	}
	return cells
}

// annsAPI is rabbit.api for the user ann.
func (s scene) annsAPI(method, path, members, pattern string) {
	s.t.Helper()
	login := "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("ann:pw")) + "\r\n"
	body := "{" + members + "}"
	w := s.web(guardedManagementPort)
	w.write(w.head(method+" /api/"+path, login, len(body)) + body)
	assert.Regexp(s.t, "^"+pattern, w.response(), path)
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
	onTwoBrokers(t, metadata.LevelNewest, func(here, there rabbit) {
		here.declare("idle", "")
		here.fill("q", numbered(10)...)
		there.fill("q", numbered(20)...)
		there.publishWith(amqpMethod{Key: "nowhere"}, amqpwire.Properties{}, "a")
		here.post(amqpMethod{ID: amqpwire.BasicReject, Tag: here.hold("q"), Requeue: true})
		here.flush()
		there.post(amqpMethod{ID: amqpwire.BasicAck, Tag: there.hold("q")})
		here.sleep(6 * time.Second)
		for _, k := range []rabbit{here, there} {
			k.api("GET", "queues/%2F/q", "",
				`200 .*"ack":1,.*"deliver_get":2,.*"publish":30,"publish_details":{"rate":6.0},"redeliver":1,`)
			k.api("GET", "overview", "", `200 .*"drop_unroutable":1,.*"publish":31,"publish_details":{"rate":6.2}`)
			k.api("GET", "exchanges/%2F/amq.default", "", `200 .*"publish_in":31,.*"publish_out":30,`)
		}
		here.declare("z", "")
		here.api("GET", "queues?columns=name&sort=message_stats.publish_details.rate", "", `200 .*"z"},{"name":"q"}\]`)
		here.sleep(2 * time.Minute)
		here.api("GET", "queues", "", `200 .*"publish":30,"publish_details":{"rate":0.0}`)
		here.api("DELETE", "queues/%2F/q", "", "204")
		here.api("PUT", "queues/%2F/q", "", "201")
		here.api("GET", "queues/%2F/q?columns=message_stats", "", "200 {}")
	})
}

func TestRatesAndConnectionsNeedTheFeatureLevel(t *testing.T) {
	onTwoBrokers(t, metadata.LevelDelivery, func(k, _ rabbit) {
		k.api("POST", apiPublish, messageToQ, "200")
		k.api("GET", "queues/%2F/q?columns=messages,message_stats", "", `200 {"messages":1}`)
		k.api("GET", "overview", "", `200 .*"rates_mode":"none"`)
		k.api("GET", "connections", "", "400 .*feature level 8")
	})
}

func TestConnectionsAreListedAndClosedThroughAnyBroker(t *testing.T) {
	const consumers = 500 // more than one page of a broker
	onTwoBrokers(t, metadata.LevelNewest, func(here, there rabbit) {
		var tags []string
		for i := range consumers {
			tags = append(tags, fmt.Sprintf("%04d", i))
			there.call(amqpMethod{ID: amqpwire.BasicConsume, Queue: "q", Consumer: tags[i]})
		}
		assert.Equal(t, tags, here.column("consumers/%2F", "consumer_tag"))
		here.api("GET", "overview", "", `200 .*"channels":2,"connections":2,"consumers":500`)
		here.api("GET", "queues/%2F/q", "", `200 .*"consumer_tag":"0499"`)
		here.api("DELETE", "connections/username//", "", "404")
		here.api("DELETE", "connections/username/nobody", "", "204")
		names := here.column("connections", "name")
		assert.Len(t, names, 2)
		for _, name := range names {
			path := "connections/" + url.PathEscape(name)
			here.api("GET", path, "", `200 .*"channels":1,.*"port":`+amqpPort)
			here.api("GET", path+"/channels", "", `200 \[.*"number":1,`)
			here.api("GET", "channels/"+url.PathEscape(name+" (1)"), "", `200 .*"consumer_details":\[`)
			here.api("DELETE", path, "", "204")
			here.api("GET", path, "", "404")
		}
		here.closes(amqpwire.ConnectionForced)
		there.closes(amqpwire.ConnectionForced)
	})
}

func TestEachAckModeOfAGet(t *testing.T) {
	for mode, want := range map[string]struct{ left, dead []string }{
		"ack_requeue_true":     {left: []string{"a", "b", "c"}},
		"reject_requeue_true":  {left: []string{"a", "b", "c"}},
		"ack_requeue_false":    {left: []string{"c"}},
		"reject_requeue_false": {left: []string{"c"}, dead: []string{"a", "b"}},
	} {
		onTwoBrokers(t, metadata.LevelNewest, func(here, there rabbit) {
			here.declare("jobs", `"x-dead-letter-exchange":"","x-dead-letter-routing-key":"q"`)
			here.fill("jobs", "a", "b", "c")
			there.api("POST", "queues/%2F/jobs/get", getting(2, mode),
				`200 .*"message_count":2,.*"payload":"a".*"message_count":1,.*"payload":"b"`)
			here.yields("jobs", want.left...)
			here.yields("q", want.dead...)
		})
	}
}

func TestAGetThatTheBrokerInterruptsRemovesNothing(t *testing.T) {
	const messages = 500
	hasTakenSome := regexp.MustCompile(`"get_no_ack":[1-9]`)
	q := newRabbits(t, 2, metadata.LevelNewest)
	q.asRabbit(func(k rabbit) {
		k.declare(wireTopic, "")
		k.fill(wireTopic, numbered(messages)...)
	})
	q.via = q.owner()
	remote := q.other(q.via) // each message takes it a round trip
	q.asRabbit(func(k rabbit) {
		path := "queues/%2F/" + wireTopic
		get := rabbit{k.to(remote).amqp()}.startAPI("POST", path+"/get", getting(messages, "ack_requeue_false"))
		for !hasTakenSome.MatchString(k.startAPI("GET", path, "").response()) {
			k.sleep(time.Millisecond)
		}
		remote.on(0, func(*host.Scope) { remote.b.SuspendClients("a test") })
		assert.Regexp(t, "^503 .*removed no message", get.response())
		k.sleep(5 * time.Second)
		k.api("GET", path, "", fmt.Sprintf(`200 .*"messages_ready":%d,`, messages))
	})
}

func TestBadPublishesAndGetsChangeNothing(t *testing.T) {
	onTwoBrokers(t, metadata.LevelNewest, func(k, _ rabbit) {
		k.fill("q", "kept")
		k.declare("full", `"x-max-length":0,"x-overflow":"reject-publish"`)
		for _, change := range []string{
			`"payload":null`, `"payload":7`, `"payload_encoding":"base64"`, `"payload_encoding":"hex"`, `"routing_key":"full"`,
			`"routing_key":"` + strings.Repeat("k", 256) + `"`, `"properties":{"priority":256}`,
			`"properties":{"expiration":"soon"}`, `"properties":{"headers":"a"}`, `"properties":{"type":1}`,
		} {
			k.api("POST", apiPublish, messageToQ+","+change, "400")
		}
		k.api("POST", "exchanges/%2F/missing/publish", messageToQ, "404")
		k.api("POST", "exchanges/%2F/amq.topic/publish", messageToQ, `200 {"routed":false}`)
		for _, change := range []string{`"count":-1`, `"count":null`, `"ackmode":"ack"`, `"encoding":""`, `"truncate":"x"`} {
			k.api("POST", apiGet, getting(1, "ack_requeue_false")+","+change, "400")
		}
		k.yields("q", "kept")
	})
}

func TestAdministrationNeedsRightsAndIsLogged(t *testing.T) {
	newGuarded(t, metadata.LevelNewest).play(func(s scene) {
		s.rule("allow ann TOPIC q")
		client := rabbit{s.elsewhere().annOnAMQP()}
		s.g.changes = nil
		s.annsAPI("POST", apiPublish, messageToQ, `200 {"routed":false}`)
		s.annsAPI("PUT", "queues/%2F/q", "", "201")
		s.annsAPI("POST", apiGet, getting(1, "ack_requeue_true"), `200 \[\]`)
		s.annsAPI("POST", apiPublish, messageToQ, "200")
		s.annsAPI("POST", apiPublish, messageToQ+`,"properties":{"user_id":"bob"}`, "400")
		s.annsAPI("POST", apiPublish, messageToQ+`,"routing_key":"other"`, "401")
		s.annsAPI("POST", "exchanges/%2F/amq.topic/publish", messageToQ, "401")
		s.annsAPI("POST", "queues/%2F/other/get", getting(1, "ack_requeue_true"), "401")
		s.annsAPI("GET", "exchanges/%2F/amq.default?columns=message_stats", "", "200 {}")
		s.annsAPI("GET", "connections", "", `200 \[\]`)
		s.annsAPI("DELETE", "connections/username/ann", "", "401")
		s.assertLogged("API", "CreateQueue q", "PublishMessage amq.default")

		s.rule("allow ann CLUSTER kafka-cluster")
		blinding := allowing("ann DESCRIBE CLUSTER kafka-cluster") // closing needs only Alter
		blinding.Creations[0].PermissionType = kmsg.ACLPermissionTypeDeny
		assert.Empty(t, errorCodesOf(ask[kmsg.Response](s.wire, blinding)))
		s.annsAPI("GET", "connections", "", `200 \[\]`)
		s.g.changes = nil
		s.annsAPI("POST", apiGet, getting(1, "ack_requeue_true"), "200")
		s.annsAPI("POST", apiGet, getting(1, "ack_requeue_false"), "200")
		s.assertLogged("API", "RequeueMessages q", "RemoveMessages q")
		s.annsAPI("DELETE", "connections/username/ann", "", "204")
		client.closes(amqpwire.ConnectionForced)
		if assert.Len(t, s.g.changes, 1) {
			assert.Subset(t, s.g.changes[0], map[string]string{"request": "Disconnect", "principal": "User:ann"})
		}
	})
}
