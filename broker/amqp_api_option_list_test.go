package broker_test

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/internal/amqpwire"
)

var apiBodyOptions = []amqpOption{
	{"durable, auto_delete, arguments, type, internal", "Honoured", func(k rabbit) {
		k.api("PUT", "queues/%2F/new", `"durable":false,"auto_delete":true,"arguments":{"x-max-length":1}`, "201")
		k.api("GET", "queues/%2F/new", "", `200 .*"x-max-length":1.*"auto_delete":true.*"durable":false`)
		k.api("PUT", "exchanges/%2F/x", `"type":"topic","internal":true`, "201")
		k.api("GET", "exchanges/%2F/x", "", `200 .*"internal":true.*"type":"topic"`)
	}},
	{"passive", "Honoured", func(k rabbit) {
		k.api("PUT", "queues/%2F/q", `"passive":true`, "204")
		k.api("PUT", "queues/%2F/new", `"passive":true`, "404")
		k.api("PUT", "exchanges/%2F/x", `"passive":true`, "404")
	}},
	{"exclusive", "Refused", func(k rabbit) {
		k.api("PUT", "queues/%2F/new", `"exclusive":true`, "400")
	}},
	{"node, nowait", "Harmless", func(k rabbit) {
		k.api("PUT", "queues/%2F/new", `"node":"rabbit@elsewhere","nowait":true`, "201")
	}},
	{"routing_key, arguments", "Honoured", func(k rabbit) {
		k.api("POST", "bindings/%2F/e/amq.direct/q/q", `"routing_key":"key","arguments":{"a":1}`, "201")
		k.api("GET", "queues/%2F/q/bindings", "", `200 .*"a":1`)
		k.publish("amq.direct", "key")
		k.yields("q", "body")
	}},
	{"description, tags, default_queue_type, defaultqueuetype, metadata", "Honoured", func(k rabbit) {
		const fields = `"description":"d","tags":"t","default_queue_type":"quorum"`
		for i, body := range []string{fields, `"metadata":{` + fields + "}", strings.ReplaceAll(fields, "_", "")} {
			path := fmt.Sprint("vhosts/v", i)
			k.api("PUT", path, body, "201")
			k.api("GET", path, "", `200 {"default_queue_type":"quorum","description":"d".*"tags":\["t"\]`)
		}
	}},
	{"tracing, limits, protected_from_deletion", "Refused", func(k rabbit) {
		for _, body := range []string{`"tracing":true`, `"limits":{"max-queues":1}`, `"protected_from_deletion":true`} {
			k.api("PUT", "vhosts/v", body, "400")
		}
	}},
	{"vhosts, queues, exchanges, bindings", "Honoured", func(k rabbit) {
		k.api("POST", "definitions", `"vhosts":[{"name":"v"}],"queues":[{"vhost":"v","name":"q"}],
			"exchanges":[{"vhost":"v","name":"x"}],
			"bindings":[{"vhost":"v","source":"x","destination":"q","destination_type":"queue"}]`, "204")
		k.api("GET", "queues/v/q/bindings", "", `200 .*"source":"x"`)
	}},
	{"policies, permissions", "Honoured", func(k rabbit) {
		k.api("POST", "definitions", `"policies":[{"vhost":"/","name":"p","pattern":"q","definition":{"max-length":1}}],
			"users":[{"name":"ann","password_hash":""}],"global_parameters":[{"name":"internal_cluster_id","value":"a"}],
			"permissions":[`+annsPermission("/", ".*")+"]", "200 .*enforces no ACLs")
		k.api("POST", "definitions", `"permissions":[`+annsPermission("/", "^q$")+"]", "400 .*--acls")
		k.fill("q", "a", "b")
		k.yields("q", "b")
	}},
	{"users, topic_permissions, parameters, global_parameters", "Refused", func(k rabbit) {
		const sections = "users permissions topic_permissions policies parameters global_parameters"
		for section := range strings.FieldsSeq(sections) {
			k.api("POST", "definitions", `"`+section+`":[{"name":"a"}]`, "400 .*"+section)
			k.api("POST", "definitions?skip="+section, `"`+section+`":[{"name":"a"}]`, "204")
		}
	}},
	{"payload, payload_encoding, properties", "Honoured", func(k rabbit) {
		k.api("POST", apiPublish, `"routing_key":"q","payload":"/w==","payload_encoding":"base64",
			"properties":{"priority":3,"type":"t"}`, `200 {"routed":true}`)
		k.hold("q")
		properties, body := k.content()
		assert.Equal(k.t, amqpwire.Properties{amqpwire.Priority: {3}, amqpwire.Type: []byte("t")}, properties)
		assert.Equal(k.t, "\xff", body)
	}},
	{"count, ackmode, encoding, truncate", "Honoured", func(k rabbit) {
		k.fill("q", "abcdef", "left")
		k.api("POST", apiGet, `"count":"1","ackmode":"ack_requeue_false","encoding":"base64","truncate":3`,
			`200 .*"payload_bytes":6,.*"payload":"YWJj"`)
		k.yields("q", "left")
		k.fill("q", strings.Repeat("\x00", 300_000))
		k.api("POST", apiGet, getting(1, "ack_requeue_false"), `200 .*"payload":"AAAA`)
	}},
	{
		"rabbit_version, rabbitmq_version, product_name, product_version, rabbitmq_definition_format", "Harmless",
		func(k rabbit) {
			k.api("POST", "definitions", `"rabbit_version":"4","rabbitmq_version":"4","product_name":"a",
			"product_version":"4","rabbitmq_definition_format":"cluster"`, "204")
		},
	},
	{"original_cluster_name, original_vhost_name, explanation, description, metadata", "Harmless", func(k rabbit) {
		k.api("POST", "definitions/%2F", `"original_cluster_name":"a","original_vhost_name":"a","explanation":"a",
			"description":"a","metadata":{"tags":["a"]}`, "204")
	}},
}

var apiQueryOptions = []amqpOption{
	{"columns", "Honoured", listsQueues("", `\[{"name":"q"},{"name":"r"}\]`)},
	{"page, page_size", "Honoured", listsQueues("page=2&page_size=1", `.*"items":\[{"name":"r"}\]`)},
	{"name, use_regex", "Honoured", listsQueues("name=%5Er&use_regex=true", `\[{"name":"r"}\]`)},
	{"sort, sort_reverse", "Honoured", func(k rabbit) {
		listsQueues("sort_reverse=true", `\[{"name":"r"},{"name":"q"}\]`)(k)
		listsQueues("sort=messages", `\[{"name":"r"},{"name":"q"}\]`)(k)
		k.declare("z1", `"x-max-length":10`)
		k.declare("z2", `"x-max-length":9`)
		listsQueues("sort=arguments.x-max-length", `.*{"name":"z2"},{"name":"z1"}\]`)(k)
	}},
	{"disable_stats, enable_queue_totals", "Honoured", func(k rabbit) {
		k.api("GET", "queues?columns=messages&disable_stats=true", "", `200 \[{}\]`)
		k.api("GET", "queues?columns=messages&disable_stats=true&enable_queue_totals=true", "", `200 \[{"messages":0}\]`)
	}},
	{"if-unused, if-empty", "Honoured", func(k rabbit) {
		k.useEverything()
		k.api("DELETE", "queues/%2F/q?if-empty=true", "", "400")
		k.api("DELETE", "queues/%2F/consumed?if-unused=true", "", "400")
		k.api("DELETE", "exchanges/%2F/dlx?if-unused=true", "", "400")
	}},
	{"download", "Honoured", func(k rabbit) {
		response, err := http.ReadResponse(k.startAPI("GET", "definitions?download=a%0D%0Ab.json", "").in, nil)
		k.must(err)
		assert.Equal(k.t, "attachment; filename*=utf-8''a%0D%0Ab.json", response.Header.Get("Content-Disposition"))
		k.must(response.Body.Close())
	}},
	{"lengths_*, msg_rates_*, data_rates_*, node_stats_*", "Harmless", func(k rabbit) {
		for _, kind := range []string{"lengths", "msg_rates", "data_rates", "node_stats"} {
			k.api("GET", fmt.Sprintf("overview?%s_age=60&%[1]s_incr=5", kind), "", `200 .*"rates_mode":"basic"`)
		}
	}},
}
