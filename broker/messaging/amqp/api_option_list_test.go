package amqp_test

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/internal/harness/optiontable"
)

var apiBodyOptions = []amqpOption{
	{
		Names: "durable, auto_delete, arguments, type, internal", Verdict: optiontable.Honoured,
		Note: "These fields of queues and exchanges work as they do over AMQP",
		Check: func(k testrig.AMQPClient) {
			k.API("PUT", "queues/%2F/new", `"durable":false,"auto_delete":true,"arguments":{"x-max-length":1}`, "201")
			k.API("GET", "queues/%2F/new", "", `200 .*"x-max-length":1.*"auto_delete":true.*"durable":false`)
			k.API("PUT", "exchanges/%2F/x", `"type":"topic","internal":true`, "201")
			k.API("GET", "exchanges/%2F/x", "", `200 .*"internal":true.*"type":"topic"`)
		},
	},
	{
		Names: "passive", Verdict: optiontable.Honoured,
		Note: "A PUT then creates nothing",
		Check: func(k testrig.AMQPClient) {
			k.API("PUT", "queues/%2F/q", `"passive":true`, "204")
			k.API("PUT", "queues/%2F/new", `"passive":true`, "404")
			k.API("PUT", "exchanges/%2F/x", `"passive":true`, "404")
		},
	},
	{
		Names: "exclusive", Verdict: optiontable.Refused,
		Note: "Only a connection can own a queue",
		Check: func(k testrig.AMQPClient) {
			k.API("PUT", "queues/%2F/new", `"exclusive":true`, "400")
		},
	},
	{
		Names: "node, nowait", Verdict: optiontable.Harmless,
		Note: "weir's balancer chooses the broker that leads a queue, and an HTTP request always gets a response",
		Check: func(k testrig.AMQPClient) {
			k.API("PUT", "queues/%2F/new", `"node":"rabbit@elsewhere","nowait":true`, "201")
		},
	},
	{
		Names: "routing_key, arguments", Verdict: optiontable.Honoured,
		Note: "These are the fields of a binding",
		Check: func(k testrig.AMQPClient) {
			k.API("POST", "bindings/%2F/e/amq.direct/q/q", `"routing_key":"key","arguments":{"a":1}`, "201")
			k.API("GET", "queues/%2F/q/bindings", "", `200 .*"a":1`)
			k.Publish("amq.direct", "key")
			k.Yields("q", "body")
		},
	},
	{
		Names:   "description, tags, default_queue_type, defaultqueuetype, metadata",
		Verdict: optiontable.Honoured,
		Note:    "These are the fields of a virtual host",
		Check: func(k testrig.AMQPClient) {
			const fields = `"description":"d","tags":"t","default_queue_type":"quorum"`
			for i, body := range []string{fields, `"metadata":{` + fields + "}", strings.ReplaceAll(fields, "_", "")} {
				path := fmt.Sprint("vhosts/v", i)
				k.API("PUT", path, body, "201")
				k.API("GET", path, "", `200 {"default_queue_type":"quorum","description":"d".*"tags":\["t"\]`)
			}
		},
	},
	{
		Names: "tracing, limits, protected_from_deletion", Verdict: optiontable.Refused,
		Note: "The broker accepts them only if they are false or empty",
		Check: func(k testrig.AMQPClient) {
			for _, body := range []string{`"tracing":true`, `"limits":{"max-queues":1}`, `"protected_from_deletion":true`} {
				k.API("PUT", "vhosts/v", body, "400")
			}
		},
	},
	{
		Names: "vhosts, queues, exchanges, bindings", Verdict: optiontable.Honoured,
		Note: "These are the sections of [definitions](../use/amqp-management.md#definitions)",
		Check: func(k testrig.AMQPClient) {
			k.API("POST", "definitions", `"vhosts":[{"name":"v"}],"queues":[{"vhost":"v","name":"q"}],
			"exchanges":[{"vhost":"v","name":"x"}],
			"bindings":[{"vhost":"v","source":"x","destination":"q","destination_type":"queue"}]`, "204")
			k.API("GET", "queues/v/q/bindings", "", `200 .*"source":"x"`)
		},
	},
	{
		Names: "policies, permissions", Verdict: optiontable.Honoured,
		Note: "Permissions become ACLs [where those are exact](#permissions)",
		Check: func(k testrig.AMQPClient) {
			k.API("POST", "definitions", `"policies":[{"vhost":"/","name":"p","pattern":"q","definition":{"max-length":1}}],
			"users":[{"name":"ann","password_hash":""}],"global_parameters":[{"name":"internal_cluster_id","value":"a"}],
			"permissions":[`+annsPermission("/", ".*")+"]", "200 .*enforces no ACLs")
			k.API("POST", "definitions", `"permissions":[`+annsPermission("/", "^q$")+"]", "400 .*--acls")
			k.Fill("q", "a", "b")
			k.Yields("q", "b")
		},
	},
	{
		Names: "users, topic_permissions, parameters, global_parameters", Verdict: optiontable.Refused,
		Note: "[Some entries](#sections) are imported or harmless. `partial` and `skip` leave out " +
			"the others, and unknown sections",
		Check: func(k testrig.AMQPClient) {
			const sections = "users permissions topic_permissions policies parameters global_parameters"
			for section := range strings.FieldsSeq(sections) {
				k.API("POST", "definitions", `"`+section+`":[{"name":"a"}]`, "400 .*"+section)
				k.API("POST", "definitions?skip="+section, `"`+section+`":[{"name":"a"}]`, "204")
			}
		},
	},
	{
		Names: "payload, payload_encoding, properties", Verdict: optiontable.Honoured,
		Note: "With `routing_key`, these are the fields of a publish",
		Check: func(k testrig.AMQPClient) {
			k.API("POST", apiPublish, `"routing_key":"q","payload":"/w==","payload_encoding":"base64",
			"properties":{"priority":3,"type":"t"}`, `200 {"routed":true}`)
			k.Hold("q")
			properties, body := k.Content()
			assert.Equal(k.T, amqpwire.Properties{amqpwire.Priority: {3}, amqpwire.Type: []byte("t")}, properties)
			assert.Equal(k.T, "\xff", body)
		},
	},
	{
		Names: "count, ackmode, encoding, truncate", Verdict: optiontable.Honoured,
		Note: "These are the fields of a get",
		Check: func(k testrig.AMQPClient) {
			k.Fill("q", "abcdef", "left")
			k.API("POST", apiGet, `"count":"1","ackmode":"ack_requeue_false","encoding":"base64","truncate":3`,
				`200 .*"payload_bytes":6,.*"payload":"YWJj"`)
			k.Yields("q", "left")
			k.Fill("q", strings.Repeat("\x00", 300_000))
			k.API("POST", apiGet, getting(1, "ack_requeue_false"), `200 .*"payload":"AAAA`)
		},
	},
	{
		Names:   "rabbit_version, rabbitmq_version, product_name, product_version, rabbitmq_definition_format",
		Verdict: optiontable.Harmless,
		Note:    "They describe the exporting server",
		Check: func(k testrig.AMQPClient) {
			k.API("POST", "definitions", `"rabbit_version":"4","rabbitmq_version":"4","product_name":"a",
			"product_version":"4","rabbitmq_definition_format":"cluster"`, "204")
		},
	},
	{
		Names:   "original_cluster_name, original_vhost_name, explanation, description, metadata",
		Verdict: optiontable.Harmless,
		Note:    "At the top of definitions they describe the export, and RabbitMQ does not import them either",
		Check: func(k testrig.AMQPClient) {
			k.API("POST", "definitions/%2F", `"original_cluster_name":"a","original_vhost_name":"a","explanation":"a",
			"description":"a","metadata":{"tags":["a"]}`, "204")
		},
	},
}

var apiQueryOptions = []amqpOption{
	{
		Names: "columns", Verdict: optiontable.Honoured,
		Note:  "For a column such as `a.b`, the broker returns the whole of `a`",
		Check: listsQueues("", `\[{"name":"q"},{"name":"r"}\]`),
	},
	{
		Names: "page, page_size", Verdict: optiontable.Honoured,
		Check: listsQueues("page=2&page_size=1", `.*"items":\[{"name":"r"}\]`),
	},
	{
		Names: "name, use_regex", Verdict: optiontable.Honoured,
		Check: listsQueues("name=%5Er&use_regex=true", `\[{"name":"r"}\]`),
	},
	{Names: "sort, sort_reverse", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		listsQueues("sort_reverse=true", `\[{"name":"r"},{"name":"q"}\]`)(k)
		listsQueues("sort=messages", `\[{"name":"r"},{"name":"q"}\]`)(k)
		k.Declare("z1", `"x-max-length":10`)
		k.Declare("z2", `"x-max-length":9`)
		listsQueues("sort=arguments.x-max-length", `.*{"name":"z2"},{"name":"z1"}\]`)(k)
	}},
	{Names: "disable_stats, enable_queue_totals", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		k.API("GET", "queues?columns=messages&disable_stats=true", "", `200 \[{}\]`)
		k.API("GET", "queues?columns=messages&disable_stats=true&enable_queue_totals=true", "", `200 \[{"messages":0}\]`)
	}},
	{Names: "if-unused, if-empty", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		useEverything(k)
		k.API("DELETE", "queues/%2F/q?if-empty=true", "", "400")
		k.API("DELETE", "queues/%2F/consumed?if-unused=true", "", "400")
		k.API("DELETE", "exchanges/%2F/dlx?if-unused=true", "", "400")
	}},
	{
		Names: "download", Verdict: optiontable.Honoured,
		Note: "It names the file of an export",
		Check: func(k testrig.AMQPClient) {
			response, err := http.ReadResponse(k.StartAPI("GET", "definitions?download=a%0D%0Ab.json", "").In, nil)
			k.Must(err)
			assert.Equal(k.T, "attachment; filename*=utf-8''a%0D%0Ab.json", response.Header.Get("Content-Disposition"))
			k.Must(response.Body.Close())
		},
	},
	{
		Names: "lengths_*, msg_rates_*, data_rates_*, node_stats_*", Verdict: optiontable.Harmless,
		Note: "These parameters end in `age` or `incr`, and ask for past samples. weir's responses have only the " +
			"current rates. Use [metrics](metrics.md) instead",
		Check: func(k testrig.AMQPClient) {
			for _, kind := range []string{"lengths", "msg_rates", "data_rates", "node_stats"} {
				k.API("GET", fmt.Sprintf("overview?%s_age=60&%[1]s_incr=5", kind), "", `200 .*"rates_mode":"basic"`)
			}
		},
	},
}
