package remoting

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/config/groupconfig"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// A group exists for administrators while it has a retry topic, which is also how mqadmin finds groups, while gRPC
// clients have progress in it, or while it has remoting consumers.

// The defaults of RocketMQ from which a group cannot differ in weir.
const usualRetryPolicy, usualTimeoutMinutes = "CUSTOMIZED", 15

// groupConfig is RocketMQ's description of a consumer group.
type groupConfig struct {
	Name           string            `json:"groupName"`
	Consume        bool              `json:"consumeEnable"`
	FromMin        bool              `json:"consumeFromMinEnable"`
	Broadcast      bool              `json:"consumeBroadcastEnable"`
	Orderly        bool              `json:"consumeMessageOrderly"`
	RetryQueues    int               `json:"retryQueueNums"`
	Retries        int               `json:"retryMaxTimes"`
	RetryPolicy    retryPolicy       `json:"groupRetryPolicy"`
	Broker         int64             `json:"brokerId"`
	BrokerWhenSlow int64             `json:"whichBrokerWhenConsumeSlowly"`
	Notify         bool              `json:"notifyConsumerIdsChangedEnable"`
	SystemFlags    int               `json:"groupSysFlag"`
	TimeoutMinutes int               `json:"consumeTimeoutMinute"`
	Subscriptions  []struct{}        `json:"subscriptionDataSet,omitempty"`
	Attributes     map[string]string `json:"attributes,omitempty"`
}

type retryPolicy struct {
	Type   string    `json:"type"`
	Delays *struct{} `json:"customizedRetryPolicy,omitempty"` // nil for RocketMQ's delay levels
}

func newGroupConfig(name string, s groupconfig.RocketMQ) groupConfig {
	return groupConfig{
		Name: name, Consume: s.Consume, FromMin: s.FromMin, Broadcast: s.Broadcast, Orderly: s.Orderly, Retries: s.Retries,
		RetryQueues: 1, RetryPolicy: retryPolicy{Type: usualRetryPolicy}, BrokerWhenSlow: 1, Notify: true,
		TimeoutMinutes: usualTimeoutMinutes,
	}
}

// UnmarshalJSON gives absent fields RocketMQ's defaults.
func (c *groupConfig) UnmarshalJSON(data []byte) error {
	type fields groupConfig
	*c = newGroupConfig("", groupconfig.RocketMQDefaults())
	return json.Unmarshal(data, (*fields)(c))
}

func (c *groupConfig) settings() groupconfig.RocketMQ {
	return groupconfig.RocketMQ{
		Consume: c.Consume, Broadcast: c.Broadcast, FromMin: c.FromMin, Orderly: c.Orderly, Retries: c.Retries,
	}
}

// check refuses the settings that weir cannot honour.
func (c *groupConfig) check() error {
	switch {
	case c.Retries < groupconfig.RetriesMin || c.Retries > groupconfig.RetriesMax:
		return refuse(wire.InvalidParameter,
			"retryMaxTimes is %d; expected %d to %d, or set the consumer's maxReconsumeTimes",
			c.Retries, groupconfig.RetriesMin, groupconfig.RetriesMax)
	case c.RetryQueues != 1:
		return refuse(wire.InvalidParameter, "retryQueueNums is %d, and weir supports only 1", c.RetryQueues)
	case c.RetryPolicy != retryPolicy{Type: usualRetryPolicy}:
		return refuse(wire.InvalidParameter, "weir supports only the default groupRetryPolicy; "+
			"the group setting share.record.lock.duration.ms gives gRPC consumers a fixed delay")
	case c.Broker != 0 || c.BrokerWhenSlow != 1:
		return refuse(wire.InvalidParameter,
			"weir has no replicas to read from; leave out brokerId and whichBrokerWhenConsumeSlowly")
	case !c.Notify:
		return refuse(wire.InvalidParameter,
			"notifyConsumerIdsChangedEnable is false, but weir always notifies a group's members")
	case c.TimeoutMinutes != usualTimeoutMinutes:
		return refuse(wire.InvalidParameter, "consumeTimeoutMinute is %d, and weir supports only %d",
			c.TimeoutMinutes, usualTimeoutMinutes)
	case c.SystemFlags != 0 || len(c.Subscriptions) > 0 || len(c.Attributes) > 0:
		return refuse(wire.InvalidParameter,
			"weir does not support groupSysFlag, subscriptionDataSet and attributes; leave them out")
	}
	return nil
}

func (a *administration) updateGroup(k *call) error {
	var want groupConfig
	if err := k.decodeBody(&want); err != nil {
		return err
	}
	return a.putGroups(k, []groupConfig{want})
}

func (a *administration) updateGroups(k *call) error {
	var body struct{ GroupConfigList []groupConfig }
	if err := k.decodeBody(&body); err != nil {
		return err
	}
	return a.putGroups(k, body.GroupConfigList)
}

// putGroups creates groups or replaces their settings. It checks them all before it changes any.
func (a *administration) putGroups(k *call, list []groupConfig) error {
	for _, want := range list {
		_, err := k.groupFor(acl.AlterConfigs, want.Name)
		if err := cmp.Or(err, want.check()); err != nil {
			return about("group", want.Name, err)
		}
	}
	// The topics come first, so that a tenant's limit on partitions also bounds its groups with settings.
	err := a.each(k.sc, len(list), func(_ *host.Scope, i int) error {
		_, err := k.groupTopic(retryPrefix + list[i].Name)
		return about("group", list[i].Name, err)
	})
	if err != nil {
		return err
	}
	const groupsPerCommand = 128 // keeps a command of the metadata small
	for part := range slices.Chunk(list, groupsPerCommand) {
		if err := a.storeSettings(k, part); err != nil {
			return err
		}
	}
	return nil
}

// storeSettings stores, in one command, the settings that differ from the current ones.
func (a *administration) storeSettings(k *call, list []groupConfig) error {
	var changes []access.Change
	err := a.admin.AlterEntities(k.sc, func(table *metadata.Entities) (rows []*metadatapb.Entity, _ error) {
		changes = nil
		for _, want := range list {
			name := k.stored(want.Name)
			current := table.Get(groupconfig.Kind, name)
			next, err := want.settings().Apply(current)
			if err != nil {
				return nil, err
			}
			if !slices.Equal(current, next) {
				rows = append(rows, metadata.NewEntity(groupconfig.Kind, name, next))
				changes = append(changes, access.Change{Action: "AlterGroup", Name: name, Detail: fmt.Sprint(next)})
			}
		}
		return rows, nil
	})
	for _, change := range changes {
		k.client.LogChange(change, err)
	}
	return err
}

// deleteGroup deletes a group's settings, and its progress if the request says so. As in RocketMQ, it leaves the topics
// with failed messages alone: mqadmin deletes them with further requests.
func (a *administration) deleteGroup(k *call) error {
	name := k.request.Fields.Get("groupName")
	group, err := k.groupFor(acl.Delete, name)
	if err != nil {
		return err
	}
	found, err := a.survey(k, question{Kind: askGroup, Group: group})
	if err != nil {
		return err
	}
	if len(found.Consumers) > 0 { // they would create it again at once
		return refuse(wire.InvalidParameter, "the group %s has consumers; stop them before you delete it", name)
	}
	if isTrue(k.request.Fields.Get("cleanOffset")) {
		err := a.deleteProgress(k, group, found.Finished)
		k.client.LogChange(access.Change{Action: "DeleteGroup", Name: group}, err)
		if err != nil {
			return err
		}
	}
	if err := a.storeSettings(k, []groupConfig{newGroupConfig(name, groupconfig.RocketMQDefaults())}); err != nil {
		return err
	}
	// The offsets may have passed a message whose retry is not due yet, and so not in the retry topic.
	offsets, err := a.roster.Offsets(k.sc, group)
	if err != nil || len(offsets) > 0 {
		return err
	}
	return a.removeIfUnused(k, k.live(retryPrefix+name))
}

func (a *administration) deleteProgress(k *call, group string, ofGRPC []queueProgress) error {
	if err := a.roster.Delete(k.sc, group); err != nil {
		return err
	}
	for _, p := range ofGRPC {
		t := a.topics.ByID(p.Topic)
		if t == nil || p.Partition > 0 { // one deletion covers the whole topic
			continue
		}
		if err := a.queueGroups.Delete(k.sc, queuedef.Queue{Name: t.Name, Group: group, Consumer: true}); err != nil {
			return err
		}
	}
	return nil
}

// visibleGroups returns the client's names of those stored groups that it may describe, sorted and each once.
func visibleGroups(client *access.Client, stored []string) []string {
	names := []string{}
	for _, group := range stored {
		if maySeeGroup(client, group) {
			names = append(names, shownName(client, group))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (a *administration) listGroups(k *call) error {
	found, err := a.survey(k, question{Kind: askGroups, Namespace: k.client.Namespace})
	if err != nil {
		return err
	}
	names := visibleGroups(k.client, found.Groups)
	for _, t := range a.topics.All() {
		if name, isRetry := strings.CutPrefix(shownTopic(k.client, t), retryPrefix); isRetry && maySee(k.client, t) {
			names = append(names, name)
		}
	}
	if err := holdRows(k, len(names)); err != nil {
		return err
	}
	table := make(map[string]groupConfig, len(names))
	for _, name := range names {
		table[name] = newGroupConfig(name, settingsOf(a.member, k.stored(name)))
	}
	return k.respondWith(object{"subscriptionGroupTable": table})
}

// describeGroup responds with the defaults for an unknown group, as RocketMQ does.
func (a *administration) describeGroup(k *call) error {
	name := k.request.Fields.Get("group")
	group, err := k.groupFor(acl.Describe, name)
	if err != nil {
		return err
	}
	return k.respondWith(newGroupConfig(name, settingsOf(a.member, group)))
}

// listReaders responds with the groups that subscribe to a topic or have progress in it.
func (a *administration) listReaders(k *call) error {
	t, err := describedTopic(k, k.request.Fields.Get("topic"))
	if err != nil {
		return err
	}
	found, err := a.survey(k, question{Kind: askReaders, Topic: t.Name})
	if err != nil {
		return err
	}
	return k.respondWith(object{"groupList": visibleGroups(k.client, found.Groups)})
}

// listConsumers responds with a group's remoting clients at all brokers.
func (a *administration) listConsumers(k *call) error {
	group, err := k.groupFor(acl.Describe, k.request.Fields.Get("consumerGroup"))
	if err != nil {
		return err
	}
	found, err := a.survey(k, question{Kind: askGroup, Group: group})
	if err != nil {
		return err
	}
	if len(found.Consumers) == 0 {
		return refuse(wire.ConsumerNotOnline, "no remoting consumer of the group %s is online", shownName(k.client, group))
	}
	var connections []object
	for _, c := range found.Consumers {
		connections = append(connections,
			object{"clientId": c.Client, "clientAddr": c.Address, "language": c.Language, "version": c.Version})
	}
	subscriptions := object{}
	for _, sub := range found.Subscriptions {
		if t := a.topics.Live(sub.Topic); maySee(k.client, t) {
			subscriptions[shownTopic(k.client, t)] = sub.describe(shownTopic(k.client, t))
		}
	}
	first := found.Consumers[0]
	model := "CLUSTERING"
	if first.Broadcasts {
		model = "BROADCASTING"
	}
	return k.respondWith(object{
		"connectionSet": connections, "subscriptionTable": subscriptions,
		"consumeType": first.Type, "messageModel": model, "consumeFromWhere": first.From,
	})
}

// describe includes the tags, from which mqadmin tells whether a group has consumed a message or filtered it out.
func (t topicFilter) describe(topic string) object {
	kind := cmp.Or(t.Kind, "TAG")
	tags := []string{}
	if kind == "TAG" && t.Expression != "*" {
		tags = append(tags, tagsOf(t.Expression)...)
	}
	return object{"topic": topic, "subString": t.Expression, "expressionType": kind, "tagsSet": tags}
}
