package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// Metadata (key 3), v0–13.
//
// Behavior: the live brokers, the cluster id, and the topics asked for. null means all topics (v1+), an empty list
// none; in v0 an empty list means all. An unknown topic is created when the broker's setting and the request (v4+)
// allow it; an invalid name is INVALID_TOPIC_EXCEPTION and never a new topic. One that cannot be created yet, as while
// a topic of its name is being deleted, is LEADER_NOT_AVAILABLE at once. The replicas after the leader are candidate
// leaders (replicaSets), and all in sync. Before the broker reports a topic as unknown, it catches up with the
// controllers; if they do not answer, the topic is LEADER_NOT_AVAILABLE. A partition whose leader is not live is
// LEADER_NOT_AVAILABLE, and its first replica is offline and its whole ISR. The response names the live broker with the
// lowest id as the controller, so that all brokers give the same answer. A client that has asked for aliases gets
// those as the leaders (withAliases).
//
// Version notes: v1 controller id, internal flag; v2 cluster id; v5 offline replicas; v6 LISTENER_NOT_FOUND; v7 leader
// epoch; v8 authorized operations; v10 topic ids; v13 top-level error code. v0 names only replicas that it lists.
func handleMetadata(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.MetadataRequest)
	if c.version >= metadataErrorCode && c.conn != nil && c.conn.hints.takeRebootstrap(sc) {
		// It lists no brokers, so a client with metadata.recovery.strategy=none ignores it and asks again.
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		resp.ErrorCode = int16(codeRebootstrapRequired)
		return encode(c, resp), nil
	}
	sender := permissionsOf(s, c)
	if req.Topics == nil || c.version == 0 && len(req.Topics) == 0 {
		return describeAllTopics(s, c, sender)
	}
	autoCreate := s.Admin.AutoCreates()
	topics := topicFinder{s: s, sender: sender, create: autoCreate && (c.version < 4 || req.AllowAutoTopicCreation)}
	sc, cancel := s.within(sc, 0)
	defer cancel()
	for i := range req.Topics {
		if t := &req.Topics[i]; t.TopicID != [16]byte{} {
			t.Topic = nil // the Java client sends an empty name with an id
		}
	}
	req.Topics = once(req.Topics, func(t *kmsg.MetadataRequestTopic) topicRef { return refOf(t.Topic, t.TopicID) })
	if topics.create {
		topics.created = autoCreateTopics(sc, sender, req.Topics)
	}
	found, bytes := make([]foundTopic, len(req.Topics)), 0
	for i := range req.Topics {
		found[i] = topics.find(sc, &req.Topics[i])
		bytes += found[i].responseBytes()
	}
	if err := c.reserve(bytes); err != nil {
		return reply{}, err
	}
	resp, sets := newMetadataResponse(s, c)
	for _, t := range found {
		resp.Topics = append(resp.Topics, t.describe(&sets))
		fitLeaderless(s, c, &sets, t.topic, &resp.Topics[len(resp.Topics)-1])
	}
	return encode(c, withOperations(sender, req, withAliases(s, c, withEscape(s, c, resp)))), nil
}

func describeAllTopics(s *Server, c *call, sender permissions) (reply, error) {
	isVisible := func(t *replica.Topic) bool { return !t.Deleting && sender.may(acl.Describe, acl.Topic, t.Name) }
	bytes := 0
	for _, t := range s.Topics.All() {
		if isVisible(t) {
			bytes += topicsBytes(t)
		}
	}
	if err := c.reserve(bytes); err != nil {
		return reply{}, err
	}
	resp, sets := newMetadataResponse(s, c)
	for _, t := range s.Topics.All() { // as they are after the wait
		if isVisible(t) {
			resp.Topics = append(resp.Topics, describeTopic(&sets, t))
			fitLeaderless(s, c, &sets, t, &resp.Topics[len(resp.Topics)-1])
		}
	}
	req := c.req.(*kmsg.MetadataRequest)
	return encode(c, withOperations(sender, req, withAliases(s, c, withEscape(s, c, resp)))), nil
}

// newMetadataResponse returns a response with the brokers, and the replica sets that go with them.
func newMetadataResponse(s *Server, c *call) (*kmsg.MetadataResponse, replicaSets) {
	resp := c.req.ResponseKind().(*kmsg.MetadataResponse)
	resp.ClusterID = kmsg.StringPtr(metadata.KafkaID(s.Member.ClusterID))
	live := s.brokersFor(c)
	resp.ControllerID = session.ControllerID(live)
	for _, n := range slices.Concat(live, fallbacksFor(s, c)) {
		broker := kmsg.NewMetadataResponseBroker()
		broker.NodeID, broker.Host, broker.Port, broker.Rack = n.ID, n.Host, n.Port, n.Rack
		resp.Brokers = append(resp.Brokers, broker)
	}
	return resp, replicaSetsFor(s, c, live)
}

// foundTopic is a requested topic, or the error that stands for it.
type foundTopic struct {
	want  *kmsg.MetadataRequestTopic
	topic *replica.Topic // nil with an error
	code  Code
}

func (f foundTopic) responseBytes() int {
	if f.topic == nil {
		return entryBytes + responseCopies*len(deref(f.want.Topic))
	}
	return topicsBytes(f.topic)
}

func (f foundTopic) describe(sets *replicaSets) kmsg.MetadataResponseTopic {
	if f.topic != nil {
		return describeTopic(sets, f.topic)
	}
	resp := kmsg.NewMetadataResponseTopic()
	resp.Topic = f.want.Topic
	resp.TopicID = f.want.TopicID
	resp.ErrorCode = int16(f.code)
	return resp
}

// topicFinder finds the topics of one request, and catches up with the controllers at most once.
type topicFinder struct {
	s           *Server
	sender      permissions
	create      bool // unknown topics are created automatically
	created     admin.AutoCreated
	asked, late bool // asked: the catch-up has been tried; late: it failed
}

func (d *topicFinder) find(sc *host.Scope, want *kmsg.MetadataRequestTopic) foundTopic {
	t, code := d.metadataTopic(want)
	if unknownTopic(int16(code)) && !d.asked { // it may have been created through another broker
		d.asked, d.late = true, d.s.Topics.CatchUp(sc) != nil
		t, code = d.metadataTopic(want)
	}
	if unknownTopic(int16(code)) && d.late {
		code = codeLeaderNotAvailable
	}
	return foundTopic{want, t, code}
}

// withOperations adds the authorized operations that req asks for.
func withOperations(sender permissions, req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) *kmsg.MetadataResponse {
	if req.IncludeClusterAuthorizedOperations {
		resp.AuthorizedOperations = sender.clusterOperations()
	}
	for i := range resp.Topics {
		if t := &resp.Topics[i]; req.IncludeTopicAuthorizedOperations && t.Topic != nil &&
			t.ErrorCode != int16(codeTopicAuthFailed) {
			t.AuthorizedOperations = topicOperations & sender.operations(acl.Topic, *t.Topic)
		}
	}
	return resp
}

func unknownTopic(code int16) bool {
	return code == int16(codeUnknownTopicOrPartition) || code == int16(codeUnknownTopicID)
}

// metadataTopic finds one requested topic, creating it if allowed.
func (d *topicFinder) metadataTopic(want *kmsg.MetadataRequestTopic) (*replica.Topic, Code) {
	s, byID := d.s, want.Topic == nil
	var name string
	if !byID {
		name = *want.Topic
	}
	t, code := d.sender.findTopic(acl.Describe, name, want.TopicID, byID)
	if code == codeUnknownTopicOrPartition && d.create {
		t, code = d.autoCreate(name)
	}
	if t != nil && t.Deleting {
		return nil, codeUnknownTopicOrPartition
	}
	if t != nil {
		return t, codeNone
	}
	if code == codeUnknownTopicOrPartition {
		if _, soon := s.Topics.PendingID(name); soon {
			probe.Hit(probe.BrokerTopicOnItsWay)
			code = codeLeaderNotAvailable
		}
	}
	if !byID && code == codeUnknownTopicOrPartition && admin.CheckTopicName(name) != nil {
		code = codeInvalidTopic
	}
	return nil, code
}

// autoCreate needs Create on the cluster or on the topic. Before a denial, which clients treat as final, it makes sure
// that the topic has not just been created through another broker.
func (d *topicFinder) autoCreate(name string) (*replica.Topic, Code) {
	if mayCreate(d.sender, name) {
		created, err := d.created.Topic(name)
		return created, codeOf(err)
	}
	// Report the topic as unknown, not as denied, unless a successful catch-up has shown that it is not being created.
	if _, pending := d.s.Topics.PendingID(name); pending || !d.asked || d.late {
		return nil, codeUnknownTopicOrPartition
	}
	return nil, d.sender.check(acl.Create, acl.Topic, name)
}

func describeTopic(sets *replicaSets, t *replica.Topic) kmsg.MetadataResponseTopic {
	resp := kmsg.NewMetadataResponseTopic()
	resp.Topic, resp.TopicID, resp.IsInternal = kmsg.StringPtr(t.Name), t.ID, t.Internal
	resp.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(t.Partitions))
	for i := range t.Partitions {
		ref := &t.Partitions[i]
		p := kmsg.NewMetadataResponseTopicPartition()
		p.Partition, p.Leader, p.LeaderEpoch = int32(i), ref.Leader, ref.LeaderEpoch
		switch {
		case t.ReadOnly(p.Partition):
			p.Leader = session.ControllerID(sets.live) // consumers need some broker to read from
			p.Replicas = sets.of(t, p.Partition, p.Leader)
			p.ISR = p.Replicas[:1] // it takes no writes
		case !sets.isLive(ref.Leader) || ref.Offline != "":
			p.Leader, p.ErrorCode = -1, int16(codeLeaderNotAvailable)
			p.Replicas = sets.of(t, p.Partition, ref.Home)
			p.ISR, p.OfflineReplicas = p.Replicas[:1], p.Replicas[:1]
		default:
			p.Replicas = sets.of(t, p.Partition, p.Leader)
			p.ISR = p.Replicas
		}
		resp.Partitions[i] = p
	}
	return resp
}

// metadataListenerError is the first version that knows LISTENER_NOT_FOUND.
const metadataListenerError = 6

// fitLeaderless adapts the partitions without a reachable leader to the request's version. described has no partitions
// if t is nil.
func fitLeaderless(s *Server, c *call, sets *replicaSets, t *replica.Topic, described *kmsg.MetadataResponseTopic) {
	isUnlisted := func(id int32) bool { return !sets.isLive(id) }
	for i := range described.Partitions {
		p, ref := &described.Partitions[i], &t.Partitions[i]
		switch {
		case p.ErrorCode != int16(codeLeaderNotAvailable):
		case c.version == 0: // its clients look every replica up among the brokers of the response
			p.Replicas = slices.DeleteFunc(slices.Clone(p.Replicas), isUnlisted)
			p.ISR = slices.DeleteFunc(slices.Clone(p.ISR), isUnlisted)
		case c.version >= metadataListenerError && ref.Offline == "" && sets.isLiveElsewhere(s, ref.Leader):
			p.ErrorCode = int16(codeListenerNotFound)
		}
	}
}
