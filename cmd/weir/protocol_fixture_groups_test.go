package main

import (
	"encoding/binary"
	"fmt"
	"net/http"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/protobuf/proto"

	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
)

// rocketMQ makes a gRPC call, and returns the messages of its response. The first has the status.
func (c protocolClient) rocketMQ(method string, request proto.Message) (responses [][]byte) {
	const prefixBytes = 5 // a compression flag and a length
	encoded, err := proto.Marshal(request)
	require.NoError(c.t, err)
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	url := "http://" + c.address(rocketMQListener) + "/apache.rocketmq.v2.MessagingService/" + method
	body := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(encoded))), encoded...)
	for data := c.post(transport, url, http.Header{"Content-Type": {"application/grpc"}}, body); len(data) > 0; {
		end := prefixBytes + binary.BigEndian.Uint32(data[1:])
		responses, data = append(responses, data[prefixBytes:end]), data[end:]
	}
	require.NotEmpty(c.t, responses, method)
	var first pb.StatusResponse
	require.NoError(c.t, proto.Unmarshal(responses[0], &first))
	require.Contains(c.t, []pb.Code{pb.Code_OK, pb.Code_MESSAGE_NOT_FOUND}, first.Status.Code, first.Status.Message)
	return responses
}

func rocketMQTopic(round string) *pb.Resource { return &pb.Resource{Name: round + "-orders"} }

func rocketMQGroup(round string) *pb.Resource { return &pb.Resource{Name: round + "-billing"} }

// receiveRocketMQ takes exactly the wanted messages, each given as "body#attempt", and returns their receipts.
func (c protocolClient) receiveRocketMQ(round string, want ...string) map[string]string {
	var got []string
	receipts := map[string]string{}
	receive := func(waitSeconds int64) {
		for _, encoded := range c.rocketMQ("ReceiveMessage", &pb.ReceiveMessageRequest{
			Group: rocketMQGroup(round), MessageQueue: &pb.MessageQueue{Topic: rocketMQTopic(round)}, BatchSize: 32,
			FilterExpression:   &pb.FilterExpression{Type: pb.FilterType_TAG, Expression: "paid"},
			InvisibleDuration:  &pb.Time{Seconds: int64(shortLease.Seconds())},
			LongPollingTimeout: &pb.Time{Seconds: waitSeconds},
		}) {
			var r pb.ReceiveMessageResponse
			require.NoError(c.t, proto.Unmarshal(encoded, &r))
			if m := r.Message; m != nil {
				delivery := fmt.Sprintf("%s#%d", m.Body, m.SystemProperties.DeliveryAttempt)
				got, receipts[delivery] = append(got, delivery), m.SystemProperties.ReceiptHandle
			}
		}
	}
	for len(got) < len(want) {
		receive(1)
	}
	receive(0)
	require.ElementsMatch(c.t, want, got)
	return receipts
}

func (c protocolClient) ackRocketMQ(round, receipt string) {
	c.rocketMQ("AckMessage", &pb.AckMessageRequest{
		Topic: rocketMQTopic(round), Group: rocketMQGroup(round),
		Entries: []*pb.AckMessageEntry{{ReceiptHandle: receipt}},
	})
}

// requireRocketMQGroup checks that acknowledged and invisible messages are not delivered, and uses a stored receipt.
func (c protocolClient) requireRocketMQGroup(round, receipt string) {
	c.ackRocketMQ(round, c.receiveRocketMQ(round, "waiting#1")["waiting#1"])
	c.ackRocketMQ(round, receipt)
}

func (c protocolClient) requireRocketMQGroupAfterShortLease(round string) {
	c.receiveRocketMQ(round, "short lease#2")
}

// streamsTasks are all tasks of a topology whose one source is fixtureTopic.
func streamsTasks() []kmsg.TaskIDs {
	return []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: []int32{0, 1, 2}}}
}

// streamsHeartbeat reports that the group's member runs some tasks.
func streamsHeartbeat(g fixtureGroup, active []kmsg.TaskIDs) *kmsg.StreamsGroupHeartbeatRequest {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch = g.Name, g.Member, g.Generation
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = active, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	return req
}

// streamsRequest asks the one broker directly, because franz-go does not route the streams APIs.
func (c protocolClient) streamsRequest(req kmsg.Request) kmsg.Response {
	client := newEventsClient(c.t, c.seeds, kgo.MaxVersions(nil))
	defer client.Close()
	resp, err := client.SeedBrokers()[0].Request(c.ctx, req)
	require.NoError(c.t, err)
	return resp
}

func (c protocolClient) heartbeat(req *kmsg.StreamsGroupHeartbeatRequest) *kmsg.StreamsGroupHeartbeatResponse {
	resp := c.streamsRequest(req).(*kmsg.StreamsGroupHeartbeatResponse)
	require.NoError(c.t, kerr.ErrorForCode(resp.ErrorCode), req.Group)
	return resp
}

// requireStreamsGroup checks the offsets, the topology and the tasks, and that the member goes on without rejoining.
func (c protocolClient) requireStreamsGroup(g fixtureGroup) {
	c.requireGroup(g)
	describe := &kmsg.StreamsGroupDescribeRequest{Groups: []string{g.Name}}
	group := c.streamsRequest(describe).(*kmsg.StreamsGroupDescribeResponse).Groups[0]
	require.NoError(c.t, kerr.ErrorForCode(group.ErrorCode), g.Name)
	require.Len(c.t, group.Topology.Subtopologies, 1)
	subtopology := group.Topology.Subtopologies[0]
	require.Equal(c.t, []string{fixtureTopic}, subtopology.SourceTopics)
	require.Equal(c.t, g.Name+"-changelog", subtopology.StateChangelogTopics[0].Topic)
	require.Len(c.t, group.Members, 1)
	require.Equal(c.t, g.Member, group.Members[0].MemberID)
	require.Equal(c.t, streamsTasks(), group.Members[0].Assignment.ActiveTasks)
	require.Equal(c.t, g.Generation, c.heartbeat(streamsHeartbeat(g, streamsTasks())).MemberEpoch)
}
