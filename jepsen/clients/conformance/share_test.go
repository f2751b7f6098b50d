//go:build integration && kafka

package conformance

import "github.com/twmb/franz-go/pkg/kmsg"

// Share group members choose their own ids, which are UUIDs.
const firstWorker, secondWorker = "AAAAAAAAAAAAAAAAAAABAQ", "AAAAAAAAAAAAAAAAAAACAg"

// Acknowledgement types.
const (
	accept int8 = iota + 1
	release
	reject
	renew
)

// worker is a member of a share group on both brokers. Its topic has offsets 0 to 4 in partition 0.
type worker struct {
	r                *run
	group, id, topic string
}

func (w worker) heartbeat(epoch int32) *kmsg.ShareGroupHeartbeatRequest {
	return &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: w.group, MemberID: w.id, MemberEpoch: epoch, SubscribedTopicNames: []string{w.topic},
	}
}

// shareGroup makes a group that starts at the earliest offset, and joins it. The heartbeats are not compared, because
// Kafka assigns partitions some time after the join.
func shareGroup(r *run) worker {
	w := worker{r, r.prefix + "workers", firstWorker, filledTopic(r)}
	r.ask("setup", alterConfig(groupResource(w.group), change(opSet, offsetReset, new("earliest"))))
	for _, b := range []*broker{r.kafka, r.weir} {
		var epoch int32
		r.await(func() bool {
			resp := b.ask(r.t, w.heartbeat(epoch), 0).(*kmsg.ShareGroupHeartbeatResponse)
			epoch = resp.MemberEpoch
			return resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0
		})
	}
	return w
}

func (w worker) leave() { w.r.ask("leave", w.heartbeat(-1)) }

type acknowledgement = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

func ack(first, last int64, types ...int8) acknowledgement {
	return acknowledgement{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

// fetch reads partition 0. With wait, it waits for records.
func (w worker) fetch(epoch int32, wait bool, acks ...acknowledgement) *kmsg.ShareFetchRequest {
	var p kmsg.ShareFetchRequestTopicPartition
	for _, a := range acks {
		p.AcknowledgementBatches = append(p.AcknowledgementBatches,
			kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch(a))
	}
	return &kmsg.ShareFetchRequest{
		GroupID: &w.group, MemberID: &w.id, ShareSessionEpoch: epoch, MaxWaitMillis: map[bool]int32{true: 5000}[wait],
		MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 500, BatchSize: 500,
		Topics: []kmsg.ShareFetchRequestTopic{
			{TopicID: topicID(w.topic), Partitions: []kmsg.ShareFetchRequestTopicPartition{p}},
		},
	}
}

func (w worker) acknowledge(epoch int32, acks ...acknowledgement) *kmsg.ShareAcknowledgeRequest {
	return &kmsg.ShareAcknowledgeRequest{GroupID: &w.group, MemberID: &w.id, ShareSessionEpoch: epoch,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: topicID(w.topic),
			Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: acks}},
		}}}
}

func shareOffsets(group, topic string, partitions ...int32) *kmsg.DescribeShareGroupOffsetsRequest {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}}
	if topic != "" {
		req.Groups[0].Topics = []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: topic, Partitions: partitions}}
	}
	return req
}

// consume accepts the first three records and closes the session.
func (w worker) consume() {
	w.r.ask("setup", w.fetch(0, true))
	w.r.ask("setup", w.acknowledge(-1, ack(0, 2, accept)))
}

func shareHeartbeatCases(r *run) {
	w := shareGroup(r)
	classic, _ := stableGroup(r, "classic")
	variant := func(name string, epoch int32, edit func(*kmsg.ShareGroupHeartbeatRequest)) {
		req := w.heartbeat(epoch)
		edit(req)
		r.ask(name, req)
	}
	variant("empty group", 0, func(req *kmsg.ShareGroupHeartbeatRequest) { req.GroupID = "" })
	variant("empty member", 0, func(req *kmsg.ShareGroupHeartbeatRequest) { req.MemberID = "" })
	variant("empty rack", 0, func(req *kmsg.ShareGroupHeartbeatRequest) { req.RackID = new("") })
	variant("no subscription", 0, func(req *kmsg.ShareGroupHeartbeatRequest) { req.SubscribedTopicNames = nil })
	variant("classic group", 0, func(req *kmsg.ShareGroupHeartbeatRequest) { req.GroupID = classic })
	variant("unknown group", 1, func(req *kmsg.ShareGroupHeartbeatRequest) { req.GroupID = "missing" })
	variant("unknown member", 1, func(req *kmsg.ShareGroupHeartbeatRequest) { req.MemberID = unknownMember })
	r.ask("future epoch", w.heartbeat(99))
	r.ask("invalid epoch", w.heartbeat(-2))
	r.ask("classic join of a share group", joinGroup(w.group, ""))
	r.ask("offset commit to a share group", commit(w.group, w.topic, 0, 1))
	r.ask("delete with a member", &kmsg.DeleteGroupsRequest{Groups: []string{w.group}})
	r.ask("list", &kmsg.ListGroupsRequest{TypesFilter: []string{"share"}})
	w.leave()
	r.ask("leave again", w.heartbeat(-1))
	r.ask("delete", &kmsg.DeleteGroupsRequest{Groups: []string{w.group}})
}

func shareDescribeCases(r *run) {
	w := shareGroup(r)
	classic, _ := stableGroup(r, "classic")
	for _, operations := range []bool{false, true} {
		r.ask("stable", &kmsg.ShareGroupDescribeRequest{
			GroupIDs: []string{w.group, classic, "missing", ""}, IncludeAuthorizedOperations: operations,
		})
	}
	w.leave()
	r.ask("empty", &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{w.group}})
}

func shareFetchCases(r *run) {
	w := shareGroup(r)
	other := worker{r, w.group, secondWorker, w.topic}
	r.ask("no session", w.fetch(1, false))
	r.ask("closing no session", w.fetch(-1, false))
	r.ask("acknowledgement in a new session", w.fetch(0, false, ack(0, 0, accept)))
	r.ask("first", w.fetch(0, true))
	r.ask("wrong epoch", w.fetch(7, false))
	r.ask("all are locked", other.fetch(0, false))
	r.ask("another member's records", other.fetch(1, false, ack(0, 0, accept)))
	r.ask("accept", w.fetch(1, false, ack(0, 2, accept)))
	r.ask("release", w.acknowledge(2, ack(3, 4, release)))
	r.ask("redelivery", other.fetch(2, true))
	r.ask("close", other.fetch(-1, false, ack(3, 4, accept)))
	r.ask("afterwards", shareOffsets(w.group, w.topic, 0))

	req := other.fetch(0, false)
	req.Topics[0].Partitions[0].Partition = 5
	r.ask("unknown partition", req)
	r.ask("unknown topic", worker{r, w.group, secondWorker, "missing"}.fetch(0, false))
	r.ask("empty group", worker{r, "", secondWorker, w.topic}.fetch(0, false))
	r.ask("empty member", worker{r, w.group, "", w.topic}.fetch(0, false))
	if r.version >= 2 {
		r.ask("setup", produce(w.topic, 0, newBatch(1000, "f", "g", "h").encode()))
		req = other.fetch(0, true)
		req.MaxRecords, req.ShareAcquireMode = 2, 1
		r.ask("record limit", req)
	}
	w.leave()
}

func shareAcknowledgeCases(r *run) {
	w := shareGroup(r)
	r.ask("no session", w.acknowledge(1, ack(0, 0, accept)))
	r.ask("opening a session", w.acknowledge(0, ack(0, 0, accept)))
	r.ask("setup", w.fetch(0, true))
	r.ask("wrong epoch", w.acknowledge(7, ack(0, 0, accept)))
	epoch := int32(0)
	next := func(name string, acks ...acknowledgement) {
		epoch++
		req := w.acknowledge(epoch, acks...)
		req.IsRenewAck = name == "renew"
		r.ask(name, req)
	}
	next("reversed range", ack(1, 0, accept))
	next("overlapping ranges", ack(0, 2, accept), ack(1, 3, accept))
	next("no types", ack(0, 0))
	next("too few types", ack(0, 2, accept, accept))
	next("unknown type", ack(0, 0, 9))
	next("past the acquired records", ack(7, 8, accept))
	next("renew", ack(0, 0, renew))
	next("renew without its flag", ack(0, 0, renew))
	next("mixed", ack(0, 2, release, accept, reject))
	next("already accepted", ack(1, 1, accept))
	r.ask("redelivery", w.fetch(epoch+1, true))
	r.ask("close", w.acknowledge(-1, ack(0, 0, accept)))
	r.ask("closed", w.acknowledge(epoch+2, ack(3, 3, accept)))
	r.ask("released by the close", w.fetch(0, true))
	w.leave()
}

func describeShareOffsetsCases(r *run) {
	w := shareGroup(r)
	r.ask("before the first fetch", shareOffsets(w.group, w.topic, 0))
	w.consume()
	r.ask("some", shareOffsets(w.group, w.topic, 0, 1))
	r.ask("all", shareOffsets(w.group, ""))
	r.ask("unknown partition", shareOffsets(w.group, w.topic, 5))
	r.ask("unknown topic", shareOffsets(w.group, "missing", 0))
	r.ask("unknown group", shareOffsets("missing", w.topic, 0))
	r.ask("all of an unknown group", shareOffsets("missing", ""))
	w.leave()
}

func alterShareOffsetsCases(r *run) {
	w := shareGroup(r)
	classic, _ := stableGroup(r, "classic")
	alter := func(name, group, topic string, partition int32) {
		r.ask(name, &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{
				{Partition: partition, StartOffset: 3},
			}},
		}})
	}
	alter("with a member", w.group, w.topic, 0)
	w.leave()
	alter("classic group", classic, w.topic, 0)
	alter("empty group", "", w.topic, 0)
	alter("unknown topic", w.group, "missing", 0)
	alter("unknown partition", w.group, w.topic, 5)
	alter("valid", w.group, w.topic, 0)
	r.ask("altered", shareOffsets(w.group, w.topic, 0))
	r.ask("altered", w.fetch(0, true))
	alter("new group", r.prefix+"new", w.topic, 0)
	r.ask("new group", shareOffsets(r.prefix+"new", ""))
}

func deleteShareOffsetsCases(r *run) {
	w := shareGroup(r)
	w.consume()
	remove := func(name, group, topic string) {
		r.ask(name, &kmsg.DeleteShareGroupOffsetsRequest{
			GroupID: group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}},
		})
	}
	remove("with a member", w.group, w.topic)
	w.leave()
	remove("unknown group", "missing", w.topic)
	remove("empty group", "", w.topic)
	remove("unknown topic", w.group, "missing")
	remove("topic without offsets", w.group, barrierTopic)
	remove("valid", w.group, w.topic)
	r.ask("deleted", shareOffsets(w.group, ""))
}
