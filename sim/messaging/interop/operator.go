package interop

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/sim/messaging/queueclient"
)

const (
	password      = "shared-password"
	adminTimeout  = 2000 // milliseconds
	partitionsMax = 4

	codeTopicExists       = 36
	codeInvalidPartitions = 37
)

var errRequest = errors.New("a request failed")

// setUp goes on with creating the users, the topics and the subscriptions, and reports whether all exist. A step that
// takes effect late or twice does no harm.
func (c *Client) setUp() bool {
	if c.ready || c.settingUp {
		return c.ready
	}
	c.settingUp = true
	defer func() { c.settingUp = false }()
	// The access key comes after the rights, so a broker that accepts it knows them.
	i := installer{c}
	steps := []func() bool{
		i.grant,
		func() bool { return c.admin().SetPassword(c.as.login) },
		func() bool { return c.admin().CreateKey(c.as.login) },
		func() bool { return i.setQuota(c.settings.byteRate) },
		i.createTopic, i.configureShareGroup, c.bindExchange, c.subscribeMQTT,
	}
	const userSteps = 4
	for ; c.setUpSteps < len(c.session)*len(steps); c.setUpSteps++ {
		step := c.setUpSteps % len(steps)
		c.as = c.session[c.setUpSteps/len(steps)]
		needless := step < userSteps && c.as.login == nil || step >= userSteps && c.as.denied
		if !needless && !steps[step]() {
			return false
		}
	}
	c.ready = true
	return true
}

// installer is a Client that sets the run up over Kafka's admin API.
type installer struct{ *Client }

// grant gives the user its tenant or its ACLs.
func (c installer) grant() bool {
	if name := c.as.tenant; name != "" {
		return c.admin().AddToTenant(c.as.login, name)
	}
	if c.as.denied {
		return true
	}
	req := &kmsg.CreateACLsRequest{Version: 2}
	allow := func(resource kmsg.ACLResourceType, prefixes ...string) {
		for _, prefix := range prefixes {
			req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
				ResourceType: resource, ResourceName: prefix, ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed,
				Principal: "User:" + c.as.login.User, Host: "*", Operation: kmsg.ACLOperationAll,
				PermissionType: kmsg.ACLPermissionTypeAllow,
			})
		}
	}
	allow(kmsg.ACLResourceTypeTopic, sharedName, "exchange:"+sharedName, mqttTopic, ".DLQ."+pullName)
	allow(kmsg.ACLResourceTypeTopic, "exchange:amq.default")
	allow(kmsg.ACLResourceTypeGroup, sharedName, "mqtt:")
	resp, ok := c.kafka.Ask(req).(*kmsg.CreateACLsResponse)
	return ok && !slices.ContainsFunc(resp.Results, func(r kmsg.CreateACLsResponseResult) bool { return r.ErrorCode != 0 })
}

func (c *Client) admin() queueclient.Admin { return c.kafka.Ask }

// setQuota gives the user a byte rate, if the run has quotas. 0 removes it.
func (c installer) setQuota(rate float64) bool {
	if c.settings.byteRate == 0 {
		return true
	}
	entry := kmsg.AlterClientQuotasRequestEntry{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &c.as.login.User}},
	}
	for _, key := range []string{"producer_byte_rate", "consumer_byte_rate"} {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Value: rate, Remove: rate == 0})
	}
	req := &kmsg.AlterClientQuotasRequest{Version: 1, Entries: []kmsg.AlterClientQuotasRequestEntry{entry}}
	resp, ok := c.kafka.Ask(req).(*kmsg.AlterClientQuotasResponse)
	return ok && resp.Entries[0].ErrorCode == 0
}

func (c installer) createTopic() bool {
	s := &c.settings
	if s.queue {
		return c.createQueue()
	}
	topic := kmsg.CreateTopicsRequestTopic{Topic: c.as.stored(), NumPartitions: s.partitions, ReplicationFactor: -1}
	set := func(name string, value any) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: new(fmt.Sprint(value))})
	}
	set("message.timestamp.after.max.ms", math.MaxInt64) // clock faults set a broker's clock back by days
	if s.compacted {
		set("cleanup.policy", "compact,delete")
		set("min.cleanable.dirty.ratio", 0.01)
		set("segment.ms", 1000)
	}
	if s.retention > 0 {
		set("retention.ms", s.retention.Milliseconds())
	}
	resp, ok := c.kafka.Ask(&kmsg.CreateTopicsRequest{
		Version: 5, TimeoutMillis: adminTimeout, Topics: []kmsg.CreateTopicsRequestTopic{topic},
	}).(*kmsg.CreateTopicsResponse)
	return ok && (resp.Topics[0].ErrorCode == 0 || resp.Topics[0].ErrorCode == codeTopicExists)
}

// Operate deletes records or adds a partition, if the settings allow that.
func (c *Client) Operate() {
	if !c.prepare() {
		return
	}
	switch n := c.Rand.IntN(8); {
	case n < 2 && c.settings.trimmed:
		c.deleteRecords()
	case n == 2 && c.settings.grows:
		c.as.wanted = min(c.as.partitions+1, partitionsMax)
		c.grow()
	}
}

// deleteRecords deletes most of what the Kafka consumer has read, whether or not the other protocols have.
func (c *Client) deleteRecords() {
	partition := c.Rand.Int32N(c.as.partitions)
	offset := c.as.positions[partition] - c.Rand.Int64N(3)
	if offset <= 0 {
		return
	}
	c.as.allowDeletion(place{partition, offset})
	topics := []kmsg.DeleteRecordsRequestTopic{{
		Topic: c.as.stored(), Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: partition, Offset: offset}},
	}}
	c.kafka.Call(&kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: adminTimeout, Topics: topics}, 0, codeOutOfRange)
}

// grow reports whether the topic has the partitions that are wanted.
func (c *Client) grow() bool {
	s, wanted := c.as.space, c.as.wanted
	if s.partitions == wanted {
		return true
	}
	resp, ok := c.kafka.Ask(&kmsg.CreatePartitionsRequest{
		Version: 2, TimeoutMillis: adminTimeout,
		Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: s.stored(), Count: wanted}},
	}).(*kmsg.CreatePartitionsResponse)
	if ok && (resp.Topics[0].ErrorCode == 0 || resp.Topics[0].ErrorCode == codeInvalidPartitions) {
		s.partitions = max(s.partitions, wanted)
	}
	return s.partitions >= wanted
}
