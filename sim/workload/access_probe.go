package workload

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/sim/check"
)

// The APIs that restricted clients try, by where they send them. Those with several paths are listed several times.
var (
	leaderAPIs = []kmsg.Key{
		kmsg.Produce, kmsg.Produce, kmsg.Produce, kmsg.Produce, kmsg.Fetch, kmsg.Fetch, kmsg.Fetch, kmsg.Fetch, kmsg.Fetch,
		kmsg.Fetch, kmsg.ListOffsets, kmsg.DeleteRecords, kmsg.OffsetForLeaderEpoch, kmsg.DescribeProducers,
		kmsg.ShareFetch, kmsg.ShareAcknowledge,
	}
	coordinatorAPIs = []kmsg.Key{
		kmsg.OffsetCommit, kmsg.OffsetCommit, kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.OffsetFetch, kmsg.OffsetFetch,
		kmsg.OffsetDelete, kmsg.TxnOffsetCommit, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.LeaveGroup,
		kmsg.DescribeGroups, kmsg.ListGroups, kmsg.DeleteGroups, kmsg.ConsumerGroupHeartbeat, kmsg.ConsumerGroupDescribe,
		kmsg.ShareGroupHeartbeat, kmsg.ShareGroupDescribe, kmsg.DescribeShareGroupOffsets, kmsg.AlterShareGroupOffsets,
		kmsg.DeleteShareGroupOffsets,
	}
	anyBrokerAPIs = []kmsg.Key{
		kmsg.Metadata, kmsg.Metadata, kmsg.Metadata, kmsg.Metadata, kmsg.DescribeTopicPartitions, kmsg.CreateTopics,
		kmsg.DeleteTopics, kmsg.CreatePartitions, kmsg.DescribeConfigs, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs,
		kmsg.ListConfigResources, kmsg.FindCoordinator, kmsg.InitProducerID, kmsg.InitProducerID, kmsg.AddPartitionsToTxn,
		kmsg.AddOffsetsToTxn, kmsg.EndTxn, kmsg.DescribeTransactions, kmsg.ListTransactions, kmsg.DescribeCluster,
	}
	// operatorAPIs name a partition or node that does not exist.
	operatorAPIs = []kmsg.Key{
		kmsg.WriteTxnMarkers, kmsg.DescribeLogDirs, kmsg.DescribeQuorum, kmsg.ListPartitionReassignments,
		kmsg.AlterPartitionAssignments, kmsg.AlterReplicaLogDirs, kmsg.ElectLeaders, kmsg.UpdateFeatures,
		kmsg.UnregisterBroker, kmsg.AddRaftVoter, kmsg.RemoveRaftVoter, kmsg.UnregisterController,
	}
	probedAPIs = slices.Concat(leaderAPIs, coordinatorAPIs, anyBrokerAPIs, operatorAPIs)
)

// probeRequest is one request that tests an ACL decision. If it is allowed, it changes nothing that matters to others.
type probeRequest struct {
	*accessClient
	decision  check.Decision // what its topics have in common
	topics    []string
	partition int32
	variant   string                 // of the API, in the checker's rules
	values    map[string]check.Value // that it produces, by topic
	offset    int64                  // that it commits
	hasTopics bool                   // its API has a list of topics
	scratch   bool                   // its topic is deleted afterwards
	whole     bool                   // the response has one result and does not name the topic
	listing   bool                   // the response has the topics that the sender may describe
	session   *guardedSession
}

// guardedSession is a fetch session of a restricted user.
type guardedSession struct {
	owner     string
	id, epoch int32
	version   int16
	topics    []string
}

func (k *accessClient) newProbe() *probeRequest {
	return &probeRequest{
		accessClient: k, values: map[string]check.Value{},
		topics:   pick(k.rng, guardedNames[:1], guardedNames[1:], guardedNames, []string{meteredName, guardedName}),
		decision: check.Decision{Group: pick(k.rng, guardedNames...), TransactionalID: pick(k.rng, guardedNames...)},
	}
}

func (k *accessClient) tryRequest() {
	p, key := k.newProbe(), pick(k.rng, probedAPIs...)
	var broker string
	switch {
	case slices.Contains(leaderAPIs, key):
		broker = k.brokerFor(destination{partition: check.Partition{Topic: p.topics[0]}})
	case slices.Contains(coordinatorAPIs, key):
		broker = k.brokerFor(destination{group: p.decision.Group})
	default:
		broker = k.anyBroker()
	}
	if c := k.connAsRole(broker); c != nil {
		p.try(c, key)
	}
}

func (p *probeRequest) try(c *brokerConn, key kmsg.Key) {
	switch {
	case slices.Contains(operatorAPIs, key):
		p.topics, p.partition, p.whole = p.topics[:1], absentPartition, true
	case key == kmsg.CreateTopics, key == kmsg.DeleteTopics, key == kmsg.Metadata && p.a.role != "" && p.oneIn(4):
		p.topics, p.scratch = []string{fmt.Sprint(p.topics[0], "-", p.stamp(p.a.now()))}, true
		if key == kmsg.DeleteTopics && !p.createGuardedTopic(p.topics[0]) {
			return
		}
	case key == kmsg.ShareAcknowledge: // it needs a session
		p.exchange(c, p.build(kmsg.ShareFetch))
	}
	req := p.build(key)
	p.adaptTopicRequest(req, c)
	p.adaptGroupRequest(req)
	p.adaptTransactionRequest(req)
	p.adaptConfigRequest(req)
	decisions := p.send(c, req)
	for i := range decisions {
		d := &decisions[i]
		if key == kmsg.OffsetCommit && d.Denial != 0 && d.Topic != "" {
			d.Applied = p.isCommitted(d.Topic, p.offset)
		}
	}
	if p.scratch && p.deleteScratchTopic() && key != kmsg.DeleteTopics {
		markApplied(decisions, key.Name()+p.variant)
	}
	p.history.Decisions = append(p.history.Decisions, decisions...)
}

// markApplied records that a request took effect. Its response may also show decisions about other APIs, which did not.
func markApplied(decisions []check.Decision, api string) {
	for i := range decisions {
		if decisions[i].API == api {
			decisions[i].Applied = true
		}
	}
}

func (p *probeRequest) isCommitted(topic string, offset int64) bool {
	x := p.a.call(p.sc, &kmsg.OffsetFetchRequest{Version: 5, Group: p.decision.Group,
		Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}}}, 0)
	return x.code == 0 && x.resp.(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset == offset
}

// deleteScratchTopic reports whether the topic existed.
func (p *probeRequest) deleteScratchTopic() bool {
	resp, err := p.a.wire.do(p.sc, &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: p.topics, TimeoutMillis: 1000})
	return err == nil && resp.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode == 0
}

func (p *probeRequest) adaptTopicRequest(req kmsg.Request, c *brokerConn) {
	switch req := req.(type) {
	case *kmsg.ProduceRequest:
		p.adaptProduce(req)
	case *kmsg.FetchRequest:
		p.adaptFetch(req, c)
	case *kmsg.MetadataRequest:
		req.IncludeTopicAuthorizedOperations, req.AllowAutoTopicCreation = true, p.scratch
		if p.scratch {
			p.variant = " create"
		} else if p.oneIn(4) {
			req.Topics, p.listing = nil, true
		}
		for i := range req.Topics {
			req.Topics[i].TopicID = pick(p.rng, req.Topics[i].TopicID, [16]byte{})
		}
	case *kmsg.DescribeTopicPartitionsRequest:
		if p.oneIn(2) {
			req.Topics, p.listing = nil, true
		}
	case *kmsg.CreateTopicsRequest:
		req.ValidateOnly, req.Topics[0].NumPartitions, req.Topics[0].ReplicationFactor = false, 1, -1
	case *kmsg.DeleteTopicsRequest:
		if req.Version < 6 || p.oneIn(3) {
			req.TopicNames, req.Topics[0].TopicID = p.topics, [16]byte{}
		} else {
			req.Topics[0].Topic, p.variant = nil, " id"
		}
	}
}

func (p *probeRequest) adaptProduce(req *kmsg.ProduceRequest) {
	o := batch.Plain()
	if p.oneIn(4) {
		req.TransactionID = new(p.decision.TransactionalID)
		o = batch.Options{ProducerID: unknownProducerID, Transactional: true}
	} else {
		p.decision.TransactionalID = ""
	}
	for _, t := range req.Topics {
		p.values[t.Topic] = p.a.nextValue()
		t.Partitions[0].Records = p.oneRecord(o, appendToken(nil, p.values[t.Topic], 0))
	}
}

// adaptFetch may open a session, or continue the last one on that broker, whichever user owns it.
func (p *probeRequest) adaptFetch(req *kmsg.FetchRequest, c *brokerConn) {
	const firstWithSessions = 7
	req.MaxBytes = 1
	switch s := p.fetchSessions[c.broker]; {
	case p.oneIn(8):
		req.ReplicaID, req.ReplicaState.ID, p.variant = 1, 1, " replica"
	case s != nil && !p.oneIn(3):
		req.Version, req.SessionID, req.SessionEpoch, req.Topics = s.version, s.id, s.epoch, nil
		p.session, p.topics = s, s.topics
	case req.Version >= firstWithSessions:
		req.SessionEpoch, p.session = 0, &guardedSession{owner: c.login.User, version: req.Version, topics: p.topics}
	}
}

func (p *probeRequest) adaptGroupRequest(req kmsg.Request) {
	switch req := req.(type) {
	case *kmsg.OffsetCommitRequest:
		p.offset = p.stamp(p.a.now()) // no other request has it
		for _, t := range req.Topics {
			t.Partitions[0].Offset = p.offset
		}
	case *kmsg.OffsetFetchRequest:
		if req.Version >= 2 && p.oneIn(3) {
			req.Topics, req.Groups[0].Topics, p.listing = nil, nil, true
		}
	case *kmsg.ConsumerGroupHeartbeatRequest:
		req.MemberEpoch, req.SubscribedTopicNames, p.topics, p.whole = 1, p.topics[:1], p.topics[:1], true
	case *kmsg.ShareGroupHeartbeatRequest:
		req.MemberEpoch, req.SubscribedTopicNames, p.topics, p.whole = 1, p.topics[:1], p.topics[:1], true
	case *kmsg.ShareFetchRequest:
		req.MaxRecords, req.MaxBytes = 1, 1
	case *kmsg.ShareAcknowledgeRequest:
		req.ShareSessionEpoch = 1
		for _, t := range req.Topics {
			t.Partitions[0].AcknowledgementBatches = []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
				{AcknowledgeTypes: []int8{1}},
			}
		}
	}
}

// adaptTransactionRequest avoids creating the coordinator's topic, which is costly, unless the run has transactions.
func (p *probeRequest) adaptTransactionRequest(req kmsg.Request) {
	d, transactions := &p.decision, p.c.history.Transactions != nil
	switch req := req.(type) {
	case *kmsg.FindCoordinatorRequest:
		if transactions && req.Version > 0 && p.oneIn(2) {
			req.CoordinatorType, d.Group = transactionalKeyType, ""
		} else {
			d.TransactionalID = ""
		}
		req.CoordinatorKey = cmp.Or(d.Group, d.TransactionalID)
		req.CoordinatorKeys = []string{req.CoordinatorKey}
	case *kmsg.InitProducerIDRequest:
		req.ProducerID = -1
		if p.oneIn(2) {
			req.TransactionalID, p.variant = nil, " idempotent"
		} else if transactions {
			req.TransactionTimeoutMillis = 1000
		}
	case *kmsg.AddPartitionsToTxnRequest:
		if req.Version >= 4 {
			p.variant = " broker"
		}
	}
}

func (p *probeRequest) adaptConfigRequest(req kmsg.Request) {
	resource := func() (kmsg.ConfigResourceType, string) {
		p.topics, p.whole = p.topics[:1], true
		switch p.rng.IntN(3) {
		case 0:
			p.decision.Group = ""
			return kmsg.ConfigResourceTypeTopic, p.topics[0]
		case 1:
			p.topics = nil
			return kmsg.ConfigResourceTypeGroupConfig, p.decision.Group
		}
		p.variant = " broker"
		return kmsg.ConfigResourceTypeBroker, ""
	}
	switch req := req.(type) {
	case *kmsg.DescribeConfigsRequest:
		kind, name := resource()
		req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
	case *kmsg.AlterConfigsRequest:
		kind, name := resource()
		req.Resources = []kmsg.AlterConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
	case *kmsg.IncrementalAlterConfigsRequest:
		kind, name := resource()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
	}
}
