package apppage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/sim/timeline"
)

// membershipRequests are those whose responses tell a member its partitions, or name the topics of those.
var membershipRequests = []kmsg.Key{
	kmsg.Metadata, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.ConsumerGroupHeartbeat,
}

// codeFencedMemberEpoch has no name in the older releases of franz-go, with which weirtest must compile.
const codeFencedMemberEpoch = 110

// expulsions are the errors that tell a member that it has lost all its partitions.
var expulsions = []int16{
	kerr.UnknownMemberID.Code, kerr.IllegalGeneration.Code, kerr.FencedInstanceID.Code, codeFencedMemberEpoch,
}

// member is one of a consumer group, with the client that runs it.
type member struct{ client, group, id string }

// groupOwners has, by group and partition, the member that was last told that it has the partition.
type groupOwners map[string]map[string]member

// followGroups reports what a response changes in the ownership of partitions.
func (t *Tap) followGroups(x *exchange) {
	if t.OnAssignment == nil || !slices.Contains(membershipRequests, x.key()) {
		return
	}
	request, response := x.decode()
	if response == nil {
		return
	}
	t.topics.learn(response)
	m := memberOf(x.conn.client, request, response)
	code := errorCodeOf(response)
	if slices.Contains(expulsions, code) {
		t.assign(m, nil, ", which answers "+errorName(code))
		return
	}
	partitions, isAssignment := t.assignmentIn(request, response)
	if code == 0 && isAssignment {
		t.assign(m, partitions, "")
	}
}

func memberOf(client string, request kmsg.Request, response kmsg.Response) member {
	switch request := request.(type) {
	case *kmsg.JoinGroupRequest:
		return member{client, request.Group, request.MemberID}
	case *kmsg.SyncGroupRequest:
		return member{client, request.Group, request.MemberID}
	case *kmsg.HeartbeatRequest:
		return member{client, request.Group, request.MemberID}
	case *kmsg.ConsumerGroupHeartbeatRequest:
		// In version 0, a new member learns its id from the response.
		granted := cmp.Or(response.(*kmsg.ConsumerGroupHeartbeatResponse).MemberID, new(""))
		return member{client, request.Group, cmp.Or(request.MemberID, *granted)}
	}
	return member{}
}

// assignmentIn returns all partitions of the member that gets a response, if that lists them.
func (t *Tap) assignmentIn(request kmsg.Request, response kmsg.Response) (partitions []string, isAssignment bool) {
	add := func(topic string, numbers []int32) {
		for _, number := range numbers {
			partitions = append(partitions, partitionName(topic, number))
		}
	}
	switch response := response.(type) {
	case *kmsg.SyncGroupResponse:
		protocol := request.(*kmsg.SyncGroupRequest).ProtocolType // nil before version 5
		if protocol != nil && *protocol != "consumer" {
			return nil, false
		}
		var assignment kmsg.ConsumerMemberAssignment
		// A member for which the leader has nothing may get no bytes at all.
		if len(response.MemberAssignment) > 0 && assignment.ReadFrom(response.MemberAssignment) != nil {
			return nil, false
		}
		for _, topic := range assignment.Topics {
			add(topic.Topic, topic.Partitions)
		}
		return partitions, true
	case *kmsg.ConsumerGroupHeartbeatResponse:
		if response.Assignment == nil { // it has not changed
			return nil, false
		}
		for _, topic := range response.Assignment.Topics {
			add(t.topics.of("", topic.TopicID), topic.Partitions)
		}
		return partitions, true
	}
	return nil, false
}

// assign gives a member exactly some partitions. It also reports the loss of their former owners, because a member
// that is dead or cut off never hears of it.
func (t *Tap) assign(m member, partitions []string, cause string) {
	if t.owners[m.group] == nil {
		t.owners[m.group] = map[string]member{}
	}
	owners := t.owners[m.group]
	var lost, gained []string
	for _, partition := range slices.Sorted(maps.Keys(owners)) {
		if owners[partition] == m && !slices.Contains(partitions, partition) {
			lost = append(lost, partition)
			delete(owners, partition)
		}
	}
	taken := map[string][]string{} // by the client of the former owner
	for _, partition := range slices.Sorted(slices.Values(partitions)) {
		former, isOwned := owners[partition]
		if former == m {
			continue
		}
		// A client that has restarted takes its partitions from its own earlier member.
		if isOwned && former.client != m.client {
			taken[former.client] = append(taken[former.client], partition)
		}
		owners[partition] = m
		gained = append(gained, partition)
	}
	inGroup := " in the group " + m.group
	t.report(m.client, "loses ", lost, inGroup+cause)
	for _, client := range slices.Sorted(maps.Keys(taken)) {
		t.report(client, "loses ", taken[client], inGroup+" to "+m.client)
	}
	t.report(m.client, "is assigned ", gained, inGroup)
}

// listedPartitions keeps a line short in a group with hundreds of partitions.
const listedPartitions = 12

// report lists some partitions between two texts, unless there is no partition.
func (t *Tap) report(client, before string, partitions []string, after string) {
	if len(partitions) == 0 {
		return
	}
	excess := len(partitions) - listedPartitions
	if excess > 1 {
		partitions = append(partitions[:listedPartitions:listedPartitions], fmt.Sprint(excess, " more"))
	}
	t.OnAssignment(client, before+timeline.List(partitions)+after)
}
