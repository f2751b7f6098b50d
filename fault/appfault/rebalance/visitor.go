package rebalance

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/fault/appfault"
)

const (
	// visitorSession is how long a classic group waits for a visitor that could not leave.
	visitorSession = 10 * time.Second
	// joinTimeout outlasts the heartbeat interval of any client with default settings.
	joinTimeout       = 10 * time.Second
	heartbeatInterval = 500 * time.Millisecond
	// consumerHeartbeatInterval is the default of the consumer protocol, whose members hear of a change that late.
	consumerHeartbeatInterval = 5 * time.Second
	leaveAttempts             = 10
)

// knownAssignors need nothing but a member's topics. Another, such as that of Kafka Streams, might crash a correct
// application over a member without its user data.
var knownAssignors = []string{"range", "roundrobin", "sticky", "cooperative-sticky"}

var errUnknownAssignor = errors.New("the group has an assignor for which a visitor cannot subscribe")

// visitor stands for another instance of the application, as in a deployment. It takes its share of the partitions,
// reads and commits nothing, and leaves.
type visitor struct {
	operator    Operator
	coordinator *connection
	group       string
	stay        time.Duration
	onJoin      func()
}

// visit subscribes to the topics of host, which is a member of the group.
func (v *visitor) visit(ctx context.Context, host appfault.Member) error {
	if host.HasConsumerProtocol {
		return v.visitConsumerGroup(ctx, host)
	}
	join, err := v.prepareJoin(host)
	if err != nil {
		return err
	}
	defer v.leave(ctx, appfault.Member{Group: v.group, ID: join.MemberID})
	v.onJoin()
	generation, err := v.joinAndSync(join)
	for until := time.Now().Add(v.stay); err == nil && time.Now().Before(until); {
		sleep(ctx, min(heartbeatInterval, time.Until(until)))
		err = v.heartbeat(join.MemberID, generation)
		if errors.Is(err, kerr.RebalanceInProgress) { // a cooperative assignor hands partitions over in a second round
			generation, err = v.joinAndSync(join)
		}
	}
	return err
}

// prepareJoin returns a request with the id that the coordinator has promised, so that the visitor can always leave.
func (v *visitor) prepareJoin(host appfault.Member) (*kmsg.JoinGroupRequest, error) {
	protocol, err := v.copyProtocol(host)
	if err != nil {
		return nil, err
	}
	join := &kmsg.JoinGroupRequest{
		Version: 4, Group: v.group, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{protocol},
		SessionTimeoutMillis: int32(visitorSession.Milliseconds()), RebalanceTimeoutMillis: int32(joinTimeout.Milliseconds()),
	}
	var promised kmsg.JoinGroupResponse
	if err := v.coordinator.call(join, &promised, requestTimeout); err != nil {
		return nil, err
	}
	if promised.ErrorCode != kerr.MemberIDRequired.Code {
		return nil, errors.New("the coordinator has promised no member id")
	}
	join.MemberID = promised.MemberID
	return join, nil
}

func (v *visitor) copyProtocol(host appfault.Member) (protocol kmsg.JoinGroupRequestProtocol, _ error) {
	var described kmsg.DescribeGroupsResponse
	request := &kmsg.DescribeGroupsRequest{Version: 2, Groups: []string{v.group}}
	if err := v.coordinator.call(request, &described, requestTimeout); err != nil {
		return protocol, err
	}
	for _, group := range described.Groups {
		for _, member := range group.Members {
			if member.MemberID != host.ID || group.State != "Stable" {
				continue
			}
			var subscription kmsg.ConsumerMemberMetadata
			isKnown := group.ProtocolType == "consumer" && slices.Contains(knownAssignors, group.Protocol)
			if !isKnown || subscription.ReadFrom(member.ProtocolMetadata) != nil {
				return protocol, errUnknownAssignor
			}
			onlyTopics := kmsg.ConsumerMemberMetadata{Topics: subscription.Topics}
			return kmsg.JoinGroupRequestProtocol{Name: group.Protocol, Metadata: onlyTopics.AppendTo(nil)}, nil
		}
	}
	return protocol, errors.New("the group is rebalancing, or the member has left")
}

func (v *visitor) joinAndSync(join *kmsg.JoinGroupRequest) (generation int32, _ error) {
	var joined kmsg.JoinGroupResponse
	if err := v.coordinator.call(join, &joined, joinTimeout); err != nil {
		return 0, err
	}
	if joined.ErrorCode != 0 {
		return 0, kerr.ErrorForCode(joined.ErrorCode)
	}
	if joined.LeaderID == join.MemberID {
		return 0, errors.New("a visitor cannot assign partitions")
	}
	var synced kmsg.SyncGroupResponse
	sync := &kmsg.SyncGroupRequest{Version: 2, Group: v.group, Generation: joined.Generation, MemberID: join.MemberID}
	if err := v.coordinator.call(sync, &synced, joinTimeout); err != nil {
		return 0, err
	}
	if synced.ErrorCode == kerr.RebalanceInProgress.Code { // the next heartbeat says so too
		return joined.Generation, nil
	}
	return joined.Generation, kerr.ErrorForCode(synced.ErrorCode)
}

func (v *visitor) heartbeat(id string, generation int32) error {
	var response kmsg.HeartbeatResponse
	request := &kmsg.HeartbeatRequest{Version: 2, Group: v.group, Generation: generation, MemberID: id}
	if err := v.coordinator.call(request, &response, requestTimeout); err != nil {
		return err
	}
	return kerr.ErrorForCode(response.ErrorCode)
}

// visitConsumerGroup sends one heartbeat, because the coordinator assigns the partitions, and waits longer for the next
// than a visit lasts.
func (v *visitor) visitConsumerGroup(ctx context.Context, host appfault.Member) error {
	var described kmsg.ConsumerGroupDescribeResponse
	request := &kmsg.ConsumerGroupDescribeRequest{Groups: []string{v.group}}
	if err := v.coordinator.call(request, &described, requestTimeout); err != nil {
		return err
	}
	self := appfault.Member{Group: v.group, ID: visitorID, HasConsumerProtocol: true}
	join := newConsumerHeartbeat(self)
	join.RebalanceTimeoutMillis = int32(joinTimeout.Milliseconds())
	join.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for _, group := range described.Groups {
		for _, member := range group.Members {
			if member.MemberID == host.ID {
				join.SubscribedTopicNames = member.SubscribedTopics
				join.SubscribedTopicRegex = member.SubscribedTopicRegex
			}
		}
	}
	defer v.leave(ctx, self) // it may have joined although the response is lost
	if err := v.coordinator.sendConsumerHeartbeat(join); err != nil {
		return err
	}
	v.onJoin()
	sleep(ctx, consumerHeartbeatInterval+v.stay)
	return nil
}

// leave uses new connections, because a join may still wait on the old one, and the coordinator may have moved.
func (v *visitor) leave(ctx context.Context, self appfault.Member) {
	for range leaveAttempts {
		c, err := v.operator.findCoordinator(ctx, v.group)
		if err == nil {
			err = c.remove(self)
			c.close()
		}
		if err == nil || errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.GroupIDNotFound) || ctx.Err() != nil {
			return
		}
		sleep(ctx, time.Second)
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
