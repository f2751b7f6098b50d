package remoting

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/broker/messaging/remoting/roster"
	"github.com/weirmq/weir/internal/host"
)

const (
	clientIDBytesMax = 255
	// The memory that is charged for a consumer with the task that reports it to the coordinator, for each subscription or
	// queue, and for each byte of a filter.
	consumerBytes, entryBytes, filterGrowth = 10 << 10, 512, 32
)

// consumer is what one connection has of one consumer group: its membership, subscriptions, queues and the offset
// commits that are not stored yet. conn.mu guards it. A task that stores commits holds committing during the write
// instead, so that an older offset cannot overwrite a newer one.
type consumer struct {
	name              string // the group's stored name
	profile           profile
	member            *roster.Member          // nil before a heartbeat, and for a broadcast consumer
	unwatch           func()                  // set with member; see watchMember
	subscriptions     map[string]subscription // by the client's name of the topic
	subscriptionBytes int
	queues            map[forward.Partition]*groupQueue
	commits           *commits       // the offsets that no write has taken yet; may be nil
	committing        host.Semaphore // keeps the writes of commits in order
	orderly           bool           // the client has asked for a queue lock, as orderly consumers do
}

type subscription struct {
	source  topicFilter
	version int64
	matches filter
	err     error // why the filter is invalid; matches is then not used
}

// consumerOf returns the connection's consumer for a group, and creates it if there is memory for it. The caller holds
// c.mu.
func (c *conn) consumerOf(group string) (*consumer, error) {
	if c.groups[group] == nil {
		if !c.state.grow(consumerBytes) {
			return nil, errBusy
		}
		c.groups[group] = &consumer{name: group, queues: map[forward.Partition]*groupQueue{}}
		c.groups[group].committing.Init(c.h, 1)
	}
	return c.groups[group], nil
}

// The parts of a heartbeat's JSON.
type (
	consumerData struct {
		GroupName           string
		MessageModel        json.RawMessage // a name, or its number
		ConsumeType         json.RawMessage // likewise
		ConsumeFromWhere    json.RawMessage // likewise
		SubscriptionDataSet []subscriptionData
	}
	subscriptionData struct {
		Topic, SubString, ExpressionType string
		SubVersion                       json.Number
		ClassFilterMode                  bool
	}
)

func (d *subscriptionData) compile() (sub subscription) {
	sub.version, _ = d.SubVersion.Int64() // 0 is the oldest
	sub.matches, sub.err = compileFilter(d.ExpressionType, d.SubString)
	if d.ClassFilterMode {
		sub.err = refuse(wire.SubscriptionParseFailed, "weir does not support class filters; use tags or SQL")
	}
	return sub
}

func (k *call) checkFilter() error {
	var body struct{ SubscriptionData subscriptionData }
	if err := k.decodeBody(&body); err != nil {
		return err
	}
	return body.SubscriptionData.compile().err
}

func checkClientID(id string) error {
	if id == "" || len(id) > clientIDBytesMax {
		return refuse(wire.InvalidParameter, "the client id must have 1 to %d bytes", clientIDBytesMax)
	}
	return nil
}

// heartbeat registers all the consumers that it can, so that a denied one does not stop the others of its process.
func (k *call) heartbeat() (err error) {
	var body struct {
		ClientID        string
		ConsumerDataSet []consumerData
		ProducerDataSet []struct{ GroupName string }
	}
	if err := k.decodeBody(&body); err != nil {
		return err
	}
	if err := checkClientID(body.ClientID); err != nil {
		return err
	}
	k.c.nc.SetName(body.ClientID)
	for _, producer := range body.ProducerDataSet {
		err = cmp.Or(err, k.listen(producer.GroupName))
	}
	var registered []consumerData
	for _, data := range body.ConsumerDataSet {
		failure := k.register(body.ClientID, &data)
		if failure == nil {
			registered = append(registered, data)
		}
		err = cmp.Or(err, failure)
	}
	k.createRetryTopics(registered)
	return err
}

// createRetryTopics makes the groups of push consumers outlast them, however soon they stop. Pull and broadcast
// consumers subscribe to no retry topic, and one for each of their groups would use up a tenant's partitions.
func (k *call) createRetryTopics(consumers []consumerData) {
	until := k.c.h.Now().Add(waitMax)
	for _, data := range consumers {
		name := retryPrefix + data.GroupName
		if !slices.ContainsFunc(data.SubscriptionDataSet, func(d subscriptionData) bool { return d.Topic == name }) {
			continue
		}
		// The consumer can work without the topic, so a failure is left to the topic's first use.
		if _, err := k.groupTopic(name); err != nil || k.c.h.Now() >= until {
			return
		}
	}
}

// register replaces a consumer's subscriptions with those of a heartbeat, and makes it a member of its group. A
// broadcast consumer reads all queues, so it does not join.
func (k *call) register(client string, data *consumerData) error {
	group, err := k.group(data.GroupName)
	if err != nil {
		return err
	}
	c, subscriptions, bytes := k.c, map[string]subscription{}, 0
	for _, d := range data.SubscriptionDataSet {
		sub := d.compile()
		sub.source = topicFilter{queuedef.TopicName(k.stored(d.Topic)), d.ExpressionType, d.SubString}
		subscriptions[d.Topic] = sub
		bytes += entryBytes + 2*len(d.Topic) + len(d.ExpressionType) + filterGrowth*len(d.SubString)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	g, err := c.consumerOf(group)
	if err != nil || !c.state.grow(bytes-g.subscriptionBytes) {
		return errBusy
	}
	g.subscriptions, g.subscriptionBytes = subscriptions, bytes
	c.subscribed.Broadcast()
	g.profile = k.profileOf(client, data)
	switch {
	case g.profile.Broadcasts:
	case g.member == nil:
		changed := &wire.Frame{
			Encoding: k.request.Encoding, Code: wire.NotifyConsumerIDsChanged, Flags: wire.IsOneWay,
			Fields: wire.Fields{{Name: "consumerGroup", Value: data.GroupName}},
		}
		g.member = &roster.Member{Group: group, Client: client, Changed: func() { c.send(changed) }}
		k.s.Roster.Join(g.member)
		c.watchMember(g)
	case g.member.Client != client:
		return refuse(wire.InvalidParameter, "the connection is in the group %s under another client id", data.GroupName)
	}
	return nil
}

// The values of a heartbeat's enumerations, in the order of their numbers.
var (
	messageModels  = []string{"BROADCASTING", "CLUSTERING"}
	consumeTypes   = []string{"CONSUME_ACTIVELY", "CONSUME_PASSIVELY", "CONSUME_POP"}
	startingPoints = []string{
		"CONSUME_FROM_LAST_OFFSET", "CONSUME_FROM_LAST_OFFSET_AND_FROM_MIN_WHEN_BOOT_FIRST", "CONSUME_FROM_MIN_OFFSET",
		"CONSUME_FROM_MAX_OFFSET", "CONSUME_FROM_FIRST_OFFSET", "CONSUME_FROM_TIMESTAMP",
	}
)

// enumName returns the name that a value spells or numbers, or "" if there is none.
func enumName(value json.RawMessage, names []string) string {
	for number, name := range names {
		if strings.EqualFold(string(value), strconv.Quote(name)) || string(value) == strconv.Itoa(number) {
			return name
		}
	}
	return ""
}

func (k *call) profileOf(client string, data *consumerData) profile {
	return profile{
		Client: client, Address: k.c.nc.Peer().Addr, Language: k.request.Language.String(), Version: k.request.Version,
		Type: enumName(data.ConsumeType, consumeTypes), From: enumName(data.ConsumeFromWhere, startingPoints),
		Broadcasts: enumName(data.MessageModel, messageModels) == "BROADCASTING",
	}
}

func (k *call) members() error {
	group, err := k.group(k.request.Fields.Get("consumerGroup"))
	if err != nil {
		return err
	}
	members, err := k.s.Roster.Members(k.sc, group)
	if err != nil {
		return err
	}
	if len(members) == 0 {
		return refuse(wire.SystemError, "the group has no members; waiting for the client's heartbeat")
	}
	return k.respondWith(object{"consumerIdList": members})
}

func (k *call) unregister() error {
	k.c.stopListening(k.request.Fields.Get("producerGroup"))
	group := k.stored(k.request.Fields.Get("consumerGroup"))
	if !k.c.leave(k.sc, group) {
		return nil
	}
	// Members also reports this broker's members, so the coordinator knows of the departure before the response.
	_, err := k.s.Roster.Members(k.sc, group)
	return err
}

// leave removes the connection's consumer from a group, and reports whether it was a member. It stores the consumer's
// offsets first, because other members will continue from them.
func (c *conn) leave(sc *host.Scope, group string) bool {
	_ = c.flush(sc, group) // it has to leave regardless
	c.mu.Lock()
	defer c.mu.Unlock()
	g := c.groups[group]
	if g == nil {
		return false
	}
	delete(c.groups, group)
	for _, p := range slices.SortedFunc(maps.Keys(g.queues), comparePartitions) {
		c.dropCursor(g.queues[p])
	}
	c.state.grow(-consumerBytes - g.subscriptionBytes - entryBytes*len(g.queues))
	if g.member != nil {
		g.unwatch()
		c.s.Roster.Leave(g.member)
	}
	return g.member != nil
}

// leaveAll leaves every group of a connection whose last request has ended. It releases no queue lock, because the
// client may still be consuming in the belief that it holds them.
func (c *conn) leaveAll() {
	for _, group := range slices.Sorted(maps.Keys(c.producers)) {
		c.stopListening(group)
	}
	sc, cancel := c.s.Gateway.Supervisor.Root.Child(c.h.Now().Add(time.Second))
	defer cancel()
	c.mu.Lock() // a revocation may be leaving a group too
	groups := slices.Sorted(maps.Keys(c.groups))
	c.mu.Unlock()
	for _, group := range groups {
		c.leave(sc, group)
	}
}

type messageQueue struct {
	Topic      string `json:"topic"`
	BrokerName string `json:"brokerName"`
	QueueID    int64  `json:"queueId"`
}

// lockRequest is the body of a request to lock or unlock.
type lockRequest struct {
	ConsumerGroup, ClientID string
	MqSet                   []messageQueue

	group  string // as stored
	queues []roster.Position
	names  map[forward.Partition]messageQueue
}

func (k *call) readLockRequest() (r *lockRequest, err error) {
	r = &lockRequest{names: map[forward.Partition]messageQueue{}}
	if err := k.decodeBody(r); err != nil {
		return nil, err
	}
	r.group, err = k.group(r.ConsumerGroup)
	if err := cmp.Or(err, checkClientID(r.ClientID)); err != nil {
		return nil, err
	}
	for _, q := range r.MqSet {
		t, err := k.topic(q.Topic, acl.Read)
		if errors.Is(err, bus.ErrNotFound) { // a deleted topic must not cost the client its other locks
			continue
		}
		if err != nil {
			return nil, err
		}
		p, err := k.partition(t, q.QueueID)
		if err != nil {
			return nil, err
		}
		r.queues, r.names[p] = append(r.queues, roster.Position{Queue: p}), q
	}
	return r, nil
}

func (k *call) lock() error {
	r, err := k.readLockRequest()
	if err != nil {
		return err
	}
	k.c.mu.Lock()
	if g := k.c.groups[r.group]; g != nil {
		g.orderly = true
	}
	k.c.mu.Unlock()
	granted, err := k.s.Roster.Lock(k.sc, r.group, r.ClientID, r.queues)
	if err != nil {
		return err
	}
	locked := make([]messageQueue, len(granted))
	for i, p := range granted {
		locked[i] = r.names[p.Queue]
	}
	return k.respondWith(object{"lockOKMQSet": locked})
}

// unlock releases a client's queue locks. It first stores the offsets that the client has committed without waiting for
// a response, because the next owner of a queue continues from them.
func (k *call) unlock() error {
	r, err := k.readLockRequest()
	if err != nil {
		return err
	}
	if err := k.c.flush(k.sc, r.group); err != nil {
		return err
	}
	return k.s.Roster.Unlock(k.sc, r.group, r.ClientID, r.queues)
}
