package amqp_test

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
)

// KEDA sends this query with useRegex, and fails if the response has more than one page.
func TestAnAutoscalerSelectsQueuesByPattern(t *testing.T) {
	const query = "queues/%2F?page=1&use_regex=true&pagination=false&page_size=100&name="
	onTwoBrokers(t, func(here, there testrig.AMQPClient) {
		here.Declare("q_error", "")
		there.Fill("q", testrig.Numbered(5)...)
		here.Sleep(6 * time.Second)
		for expression, want := range map[string]string{
			"^q":              `200 .*"item_count":2,.*"page_count":1,`,
			"^((?!ERROR).)*$": `200 .*"item_count":1,.*"publish_details":{"rate":1.0}.*"messages":5,"messages_ready":5,`,
			"^none":           `200 .*"items":\[\],"page":1,"page_count":0,`,
			"(?!":             "400 .*invalid parameter name",
		} {
			here.API("GET", query+url.QueryEscape(expression), "", want)
		}
		here.API("GET", "queues/%2F/q", "", `200 .*"consumer_details":\[\],"consumers":0,`)
	})
}

// rabbitmqadmin 2 refuses a whole list if one of these fields is missing or null.
func TestListsHaveTheFieldsThatRabbitmqadminRequires(t *testing.T) {
	const declared = "name vhost type durable auto_delete arguments"
	onTwoBrokers(t, func(k, there testrig.AMQPClient) {
		there.Consume("q", "")
		for path, fields := range map[string]string{
			"queues":          declared + " exclusive",
			"queues/detailed": declared + " exclusive",
			"exchanges":       declared,
			"bindings":        "vhost source destination destination_type routing_key arguments",
			"connections":     "name node protocol user connected_at client_properties",
			"channels": "number name connection_details vhost state consumer_count confirm prefetch_count " +
				"messages_unacknowledged messages_unconfirmed",
			"consumers": "consumer_tag active ack_required prefetch_count exclusive arguments consumer_timeout queue " +
				"channel_details",
			"nodes": "name uptime run_queue processors os_pid fd_total proc_total mem_limit mem_alarm disk_free_limit " +
				"disk_free_alarm rates_mode enabled_plugins being_drained",
		} {
			var rows []map[string]json.RawMessage
			k.Must(json.Unmarshal([]byte(strings.TrimPrefix(k.StartAPI("GET", path, "").Response(), "200 ")), &rows))
			for field := range strings.FieldsSeq(fields) {
				assert.Regexp(t, `^(["[{].*|true|false|\d+)$`, string(rows[0][field]), "%s of %s", field, path)
			}
		}
		k.API("PUT", "vhosts/detailed", "", "201")
		k.API("GET", "queues/detailed", "", `200 \[\]`)
	})
}
