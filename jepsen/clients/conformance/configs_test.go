//go:build integration && kafka

package conformance

import "github.com/twmb/franz-go/pkg/kmsg"

const (
	opSet kmsg.IncrementalAlterConfigOp = iota
	opDelete
	opAppend
	opSubtract
)

type resource struct {
	kind kmsg.ConfigResourceType
	name string
}

func topicResource(name string) resource { return resource{kmsg.ConfigResourceTypeTopic, name} }

func groupResource(name string) resource { return resource{32, name} }

const offsetReset = "share.auto.offset.reset"

func describeConfigs(of resource, names ...string) *kmsg.DescribeConfigsRequest {
	return &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: of.kind, ResourceName: of.name, ConfigNames: names},
	}}
}

type configChange = kmsg.IncrementalAlterConfigsRequestResourceConfig

func change(op kmsg.IncrementalAlterConfigOp, name string, value *string) configChange {
	return configChange{Op: op, Name: name, Value: value}
}

func alterConfig(of resource, changes ...configChange) *kmsg.IncrementalAlterConfigsRequest {
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: of.kind, ResourceName: of.name, Configs: changes},
	}}
}

func describeConfigsCases(r *run) {
	t := topicResource(r.topic("t", 1, "max.message.bytes", "5000", "cleanup.policy", "compact,delete"))
	r.ask("all", describeConfigs(t))
	req := describeConfigs(t, "max.message.bytes", "cleanup.policy", "compression.type", "no.such.setting")
	req.IncludeSynonyms = true
	r.ask("synonyms", req)
	r.ask("unknown topic", describeConfigs(topicResource("missing")))
	r.ask("invalid topic", describeConfigs(topicResource("a b")))
	r.ask("offsets topic", describeConfigs(topicResource("__consumer_offsets"), "cleanup.policy"))
	r.ask("broker", describeConfigs(resource{4, "1"}, "node.id", "message.max.bytes", "num.partitions"))
	r.ask("cluster defaults", describeConfigs(resource{4, ""}))
	r.ask("other broker", describeConfigs(resource{4, "7"}))
	r.ask("broker name", describeConfigs(resource{4, "x"}))
	r.ask("other logger", describeConfigs(resource{8, "7"}))
	r.ask("group", describeConfigs(resource{32, "g"}))
	r.ask("unnamed group", describeConfigs(resource{32, ""}))
	r.ask("unnamed subscription", describeConfigs(resource{16, ""}))
	r.ask("unknown type", describeConfigs(resource{3, "x"}))
}

func alterConfigsCases(r *run) {
	t := topicResource(r.topic("t", 1, "max.message.bytes", "5000"))
	replace := func(name string, of resource, validateOnly bool, configs ...kmsg.AlterConfigsRequestResourceConfig) {
		r.ask(name, &kmsg.AlterConfigsRequest{ValidateOnly: validateOnly, Resources: []kmsg.AlterConfigsRequestResource{
			{ResourceType: of.kind, ResourceName: of.name, Configs: configs},
		}})
		r.ask("after "+name, describeConfigs(t, "max.message.bytes", "segment.ms"))
	}
	valid := kmsg.AlterConfigsRequestResourceConfig{Name: "segment.ms", Value: new("5000")}
	replace("validate only", t, true, valid)
	replace("invalid value", t, false, kmsg.AlterConfigsRequestResourceConfig{Name: "segment.ms", Value: new("0")})
	replace("null value", t, false, kmsg.AlterConfigsRequestResourceConfig{Name: "segment.ms"})
	replace("repeated setting", t, false, valid, valid)
	replace("unknown topic", topicResource("missing"), false, valid)
	replace("unknown type", resource{3, "x"}, false, valid)
	replace("valid", t, false, valid)
	replace("nothing", t, false)
	g := groupResource(r.prefix + "g")
	replace("group", g, false, kmsg.AlterConfigsRequestResourceConfig{Name: offsetReset, Value: new("earliest")})
	r.ask("after group", describeConfigs(g, offsetReset))
}

func incrementalAlterConfigsCases(r *run) {
	t := topicResource(r.topic("t", 1))
	alter := func(name string, of resource, changes ...configChange) {
		r.ask(name, alterConfig(of, changes...))
		r.ask("after "+name, describeConfigs(t, "cleanup.policy", "segment.ms"))
	}
	valid := change(opSet, "segment.ms", new("5000"))
	alter("set", t, valid)
	alter("append", t, change(opAppend, "cleanup.policy", new("compact")))
	alter("subtract", t, change(opSubtract, "cleanup.policy", new("delete")))
	alter("append to a number", t, change(opAppend, "segment.ms", new("1")))
	alter("one invalid", t, change(opDelete, "segment.ms", nil), change(opSet, "cleanup.policy", new("x")))
	alter("delete", t, change(opDelete, "segment.ms", nil))
	alter("unknown setting", t, change(opSet, "no.such.setting", new("1")))
	alter("delete an unknown setting", t, change(opDelete, "no.such.setting", nil))
	alter("null value", t, change(opSet, "segment.ms", nil))
	alter("repeated setting", t, valid, valid)
	alter("unknown topic", topicResource("missing"), valid)
	alter("invalid topic", topicResource("a b"), valid)
	alter("unknown type", resource{3, "x"}, valid)
	alter("clear a throttle", resource{4, "1"}, change(opDelete, "leader.replication.throttled.rate", nil))
	req := alterConfig(t, valid)
	req.Resources = append(req.Resources, req.Resources[0])
	r.ask("repeated resource", req)
	req = alterConfig(resource{4, "1"}, change(opSet, "leader.replication.throttled.rate", new("1000")))
	req.ValidateOnly = true
	r.ask("broker setting", req)
	groupConfigCases(r)
	brokerDefaultCases(r, t)
}

// brokerDefaultCases leaves the defaults as it found them.
func brokerDefaultCases(r *run, topic resource) {
	const size, policy = "message.max.bytes", "log.cleanup.policy"
	defaults := resource{4, ""}
	alter := func(name string, changes ...configChange) {
		r.ask("defaults: "+name, alterConfig(defaults, changes...))
		for _, req := range []*kmsg.DescribeConfigsRequest{
			describeConfigs(defaults, size, policy), describeConfigs(resource{4, "1"}, size, policy),
			describeConfigs(topic, "max.message.bytes"),
		} {
			req.IncludeSynonyms = true
			r.ask("after defaults: "+name, req)
		}
	}
	alter("set", change(opSet, size, new("3000000")))
	alter("invalid value", change(opSet, size, new("-1")))
	alter("not a number", change(opSet, size, new("large")))
	alter("invalid item", change(opSet, policy, new("shred")))
	alter("read-only", change(opSet, "node.id", new("2")))
	alter("append to a number", change(opAppend, size, new("1")))
	alter("delete", change(opDelete, size, nil))
	req := alterConfig(defaults, change(opSet, "no.such.setting", new("1")))
	req.ValidateOnly = true
	r.ask("unknown broker setting", req)
	req = alterConfig(defaults, change(opSet, "transaction.max.timeout.ms", new("3600000")))
	req.ValidateOnly = true
	r.ask("static in Kafka", req)
	r.ask("Kafka's limits", describeConfigs(resource{4, "1"}, "transaction.max.timeout.ms", "offsets.retention.minutes",
		"transactional.id.expiration.ms", "producer.id.expiration.ms", "offset.metadata.max.bytes",
		"connections.max.idle.ms", "socket.request.max.bytes", "group.share.delivery.count.limit"))
}

func groupConfigCases(r *run) {
	const session = "consumer.session.timeout.ms"
	g := groupResource(r.prefix + "g")
	describe := describeConfigs(g, offsetReset, session)
	describe.IncludeSynonyms = true
	alter := func(name string, changes ...configChange) {
		r.ask("group: "+name, alterConfig(g, changes...))
		r.ask("after "+name, describe)
	}
	alter("set", change(opSet, session, new("50000")), change(opSet, offsetReset, new("by_duration:P1DT2H")))
	alter("invalid duration", change(opSet, offsetReset, new("by_duration:-PT1H")))
	alter("invalid reset", change(opSet, offsetReset, new("none")))
	alter("invalid number", change(opSet, session, new("0")))
	alter("heartbeat above the session", change(opSet, "consumer.heartbeat.interval.ms", new("50000")))
	alter("unknown setting", change(opSet, "retention.ms", new("1")))
	alter("append to a string", change(opAppend, offsetReset, new("latest")))
	alter("delete", change(opDelete, session, nil))
	r.ask("unnamed group", alterConfig(groupResource(""), change(opSet, session, new("50000"))))
	req := alterConfig(g, change(opSet, session, new("6000")))
	req.ValidateOnly = true
	r.ask("short session", req)
	req.Resources[0].Configs[0] = change(opSet, "errors.deadletterqueue.topic.name", new("dlq.t"))
	r.ask("dead letters", req)
}

func listConfigResourcesCases(r *run) {
	r.ask("default", &kmsg.ListConfigResourcesRequest{})
	r.ask("brokers", &kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{4, 8, 4}})
	r.ask("groups", &kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{16, 32}})
	r.ask("unknown type", &kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{2, 3}})
}
