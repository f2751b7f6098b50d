package remoting

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

const (
	// readAndWrite is the permission of every topic.
	readAndWrite = 6
	singleTag    = "SINGLE_TAG"
	// orderNamespace is where a name server keeps the fixed queues of ordered topics.
	orderNamespace = "ORDER_TOPIC_CONFIG"
)

// topicAttributes has the values of RocketMQ's attributes that describe what every topic does in weir.
var topicAttributes = map[string][]string{
	"message.type":   {"NORMAL", "FIFO", "DELAY", "TRANSACTION", "MIXED", "UNSPECIFIED"},
	"queue.type":     {"SimpleCQ"},
	"cleanup.policy": {"DELETE"},
	"reserve.time":   {"-1"},
}

// topicConfig is RocketMQ's description of a topic. It lacks "order", which asks that a route keep all its queues while
// a broker is down. weir's routes always do.
type topicConfig struct {
	Name        string            `json:"topicName"`
	ReadQueues  int64             `json:"readQueueNums"`
	WriteQueues int64             `json:"writeQueueNums"`
	Permission  int64             `json:"perm"`
	FilterType  string            `json:"topicFilterType"`
	SystemFlags int64             `json:"topicSysFlag"`
	Attributes  map[string]string `json:"attributes"` // in a request, "+" before a name sets it and "-" removes it
}

// check refuses the settings that weir cannot honour.
func (c *topicConfig) check() error {
	switch {
	case c.Name == templateTopic:
		return refuse(wire.InvalidParameter, "the name is reserved; auto.create.topics.enable lets clients create topics")
	case c.ReadQueues != c.WriteQueues:
		return refuse(wire.InvalidParameter,
			"readQueueNums is %d and writeQueueNums is %d; weir reads and writes every queue, "+
				"so give both the same number", c.ReadQueues, c.WriteQueues)
	case c.WriteQueues < 1 || c.WriteQueues > metadata.MaxPartitions:
		return refuse(wire.InvalidParameter, "writeQueueNums is %d; expected 1 to %d", c.WriteQueues, metadata.MaxPartitions)
	case strings.HasPrefix(c.Name, retryPrefix) && c.WriteQueues != 1:
		return refuse(wire.InvalidParameter, "writeQueueNums is %d, but a retry topic has one queue", c.WriteQueues)
	case c.Permission != readAndWrite:
		return refuse(wire.InvalidParameter,
			"perm is %d, and weir supports only 6; weir acl create denies reading or writing",
			c.Permission)
	case c.SystemFlags != 0:
		return refuse(wire.InvalidParameter, "topicSysFlag is %d; expected 0, because weir has no units", c.SystemFlags)
	case c.FilterType != "" && c.FilterType != singleTag:
		return refuse(wire.InvalidParameter, "topicFilterType is %.40q; expected %s", c.FilterType, singleTag)
	}
	for _, key := range slices.Sorted(maps.Keys(c.Attributes)) {
		name := strings.TrimLeft(key, "+-")
		values, known := topicAttributes[name]
		if !known {
			return refuse(wire.InvalidParameter, "weir does not support the attribute %.60q; leave it out", name)
		}
		if !strings.HasPrefix(key, "-") && !slices.Contains(values, c.Attributes[key]) {
			return refuse(wire.InvalidParameter, "the attribute %s is %.40q, and weir supports only %s",
				name, c.Attributes[key], strings.Join(values, ", "))
		}
	}
	return nil
}

func (a *administration) updateTopic(k *call) error {
	fields := k.request.Fields
	want := topicConfig{
		Name: fields.Get("topic"), ReadQueues: k.number("readQueueNums"), WriteQueues: k.number("writeQueueNums"),
		Permission: k.optional("perm", readAndWrite), FilterType: fields.Get("topicFilterType"),
		SystemFlags: k.optional("topicSysFlag", 0), Attributes: map[string]string{},
	}
	if k.badField != nil {
		return k.badField
	}
	for attribute := range strings.FieldsFuncSeq(fields.Get("attributes"), func(r rune) bool { return r == ',' }) {
		name, value, _ := strings.Cut(attribute, "=")
		want.Attributes[name] = value
	}
	return a.putTopics(k, []topicConfig{want})
}

func (a *administration) updateTopics(k *call) error {
	var body struct{ TopicConfigList []topicConfig }
	if err := k.decodeBody(&body); err != nil {
		return err
	}
	return a.putTopics(k, body.TopicConfigList)
}

// putTopics creates or grows topics. It checks them all before it changes any.
func (a *administration) putTopics(k *call, list []topicConfig) error {
	for i := range list {
		if err := admitTopic(k, &list[i]); err != nil {
			return about("topic", list[i].Name, err)
		}
	}
	return a.each(k.sc, len(list), func(_ *host.Scope, i int) error {
		return about("topic", list[i].Name, putTopic(k, &list[i]))
	})
}

// about makes an error say which topic or group of a request it concerns.
func about(kind, name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %.270q: %w", kind, name, err)
}

func admitTopic(k *call, want *topicConfig) error {
	if err := cmp.Or(checkTopicName(want.Name), want.check()); err != nil {
		return err
	}
	t := k.live(want.Name)
	if t != nil {
		return admitQueues(k, t, want)
	}
	return authorizeCreation(k, want.Name)
}

func authorizeCreation(k *call, name string) error {
	if k.client.Permissions().May(acl.Create, acl.Cluster, acl.ClusterName) {
		return nil
	}
	return k.authorize(name, acl.Create)
}

// admitQueues checks a request for a topic that exists. Applications repeat theirs at every start, so one that changes
// nothing needs no right to alter the topic.
func admitQueues(k *call, t *replica.Topic, want *topicConfig) error {
	queues := int64(len(t.Partitions))
	if want.WriteQueues > queues {
		return k.authorize(want.Name, acl.Alter)
	}
	if !maySee(k.client, t) {
		if err := authorizeCreation(k, want.Name); err != nil {
			return err
		}
	}
	if want.WriteQueues < queues {
		return refuse(wire.InvalidParameter, "it has %d queues, and weir cannot reduce them to %d; ask for at least %[1]d, "+
			"or delete the topic first", queues, want.WriteQueues)
	}
	return nil
}

func putTopic(k *call, want *topicConfig) (err error) {
	queues := int32(want.WriteQueues)
	t := k.live(want.Name)
	if t == nil {
		if err := authorizeCreation(k, want.Name); err != nil {
			return err
		}
		t, err = k.create(want.Name, queues)
	}
	if err != nil || len(t.Partitions) == int(queues) {
		return err
	}
	if err := admitQueues(k, t, want); err != nil { // another client may have just created it
		return err
	}
	return k.client.Admin().AddPartitions(k.sc, admin.Growth{Topic: t.Name, Count: queues}, false)
}

// deleteTopic succeeds for a missing topic, as in RocketMQ.
func (a *administration) deleteTopic(k *call) error {
	name := k.request.Fields.Get("topic")
	if err := k.authorizeAdmin(name, acl.Delete); err != nil {
		return err
	}
	return a.remove(k, k.live(name))
}

// deleteRoute is the second half of a deletion, which goes to the name server and deletes no messages. The Go client
// asks for the topic's route between the two halves, and that may have created the topic again.
func (a *administration) deleteRoute(k *call) error {
	name := k.request.Fields.Get("topic")
	if err := k.authorizeAdmin(name, acl.Delete); err != nil {
		return err
	}
	// After an unknown cluster, mqadmin skips the first half, reports success and goes on.
	if err := checkCluster(k.request.Fields.Get("clusterName")); err != nil {
		return err
	}
	return a.removeIfUnused(k, k.live(name))
}

func checkCluster(name string) error {
	if name != "" && name != clusterName {
		return refuse(wire.InvalidParameter, "there is no cluster %.60q; weir's is named %s", name, clusterName)
	}
	return nil
}

// remove deletes a topic, which may be nil.
func (a *administration) remove(k *call, t *replica.Topic) error {
	if t == nil {
		return nil
	}
	if t.Config().Queue.Declared() {
		return refuse(wire.InvalidParameter, "%s is a queue of another protocol; delete it through that protocol", t.Name)
	}
	mark, err := k.client.Admin().MarkDeleting(k.sc, t.Name, t.ID)
	if err != nil {
		return err
	}
	return a.admin.AwaitDeleted(k.sc, t.ID, mark)
}

// removeIfUnused deletes a topic that has never had a message. It may be nil.
func (a *administration) removeIfUnused(k *call, t *replica.Topic) error {
	if t == nil {
		return nil
	}
	var used atomic.Bool
	err := a.each(k.sc, len(t.Partitions), func(sc *host.Scope, i int) error {
		_, end, err := a.forwarder.Offsets(sc, forward.Partition{Topic: t.ID, Index: int32(i)})
		if end > 0 {
			used.Store(true)
		}
		return err
	})
	if err != nil || used.Load() {
		return err
	}
	return a.remove(k, t)
}

// visibleTopics returns the topics of the client's listings, and holds memory for them. The queues of other protocols
// are left out, because no group can read them.
func (a *administration) visibleTopics(k *call) (list []*replica.Topic, _ error) {
	for _, t := range a.topics.All() {
		if maySee(k.client, t) && !t.Config().Queue.Declared() {
			list = append(list, t)
		}
	}
	return list, holdRows(k, len(list))
}

func (a *administration) listTopics(k *call) error {
	topics, err := a.visibleTopics(k)
	if err := cmp.Or(err, checkCluster(k.request.Fields.Get("cluster"))); err != nil {
		return err
	}
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = shownTopic(k.client, t)
	}
	return k.respondWith(object{"topicList": names})
}

// listSystemTopics tells tools which topics to leave out of a listing. weir's listings have no internal topics.
func (a *administration) listSystemTopics(k *call) error {
	return k.respondWith(object{"topicList": []string{}})
}

func configOf(client *access.Client, t *replica.Topic) topicConfig {
	queues := int64(len(t.Partitions))
	return topicConfig{
		Name: shownTopic(client, t), ReadQueues: queues, WriteQueues: queues, Permission: readAndWrite,
		FilterType: singleTag, Attributes: map[string]string{},
	}
}

func (a *administration) describeTopic(k *call) error {
	t, err := describedTopic(k, k.request.Fields.Get("topic"))
	if err != nil {
		return err
	}
	return k.respondWith(configOf(k.client, t))
}

func (a *administration) describeTopics(k *call) error {
	topics, err := a.visibleTopics(k)
	if err != nil {
		return err
	}
	table := make(map[string]topicConfig, len(topics))
	for _, t := range topics {
		table[shownTopic(k.client, t)] = configOf(k.client, t)
	}
	return k.respondWith(object{"topicConfigTable": table})
}

// checkKeyNamespace refuses a name server's key-value settings, except the queues of ordered topics. It is all that the
// deletion of such a key has to do, because those queues end with their topic.
func (a *administration) checkKeyNamespace(k *call) error {
	if k.request.Fields.Get("namespace") != orderNamespace {
		return refuse(wire.RequestCodeNotSupported, "weir has no key-value settings besides %s", orderNamespace)
	}
	return nil
}

// orderedQueues serves both reading and writing the fixed queues of an ordered topic, which follow "updateTopic -o
// true". Those queues are always all of the topic's, so a write can only confirm them.
func (a *administration) orderedQueues(k *call) error {
	fields := k.request.Fields
	if err := a.checkKeyNamespace(k); err != nil {
		return err
	}
	t, err := describedTopic(k, fields.Get("key"))
	if err != nil {
		return err
	}
	queues := fmt.Sprintf("%s:%d", brokerName, len(t.Partitions))
	if value := fields.Get("value"); fields.Has("value") && value != queues {
		return refuse(wire.InvalidParameter,
			"the queues of %s are %s, not %.60q; updateTopic adds queues", t.Name, queues, value)
	}
	k.response.Fields = wire.Fields{{Name: "value", Value: queues}}
	return nil
}
