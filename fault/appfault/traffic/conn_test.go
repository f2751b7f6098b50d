package traffic

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/fault/appfault"
	"github.com/weirmq/weir/internal/harness/kafkawire"
)

// step is one frame, or one call of HTTP.
type step struct {
	isResponse bool
	data       []byte
	want       appfault.Moments
}

func request(data string, want appfault.Moments) step  { return step{false, []byte(data), want} }
func response(data string, want appfault.Moments) step { return step{true, []byte(data), want} }

func (s step) feed(c *Conn, data []byte) appfault.Moments {
	if s.isResponse {
		return c.Response(data)
	}
	return c.Request(data) &^ appfault.Request
}

// kafkaRequest has the correlation id 1.
func kafkaRequest(r kmsg.Request, want appfault.Moments) step {
	client := kafkawire.Client{ID: "application"}
	return step{false, client.Frame(r), want}
}

func fetchResponse(version int16, records int, want appfault.Moments) step {
	partitions := []kmsg.FetchResponseTopicPartition{{}, {RecordBatches: make([]byte, records)}}
	r := kmsg.FetchResponse{Version: version, Topics: []kmsg.FetchResponseTopic{{Partitions: partitions}}}
	frame := []byte{0, 0, 0, 1}
	if r.IsFlexible() {
		frame = append(frame, 0)
	}
	frame = r.AppendTo(frame)
	return step{true, append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...), want}
}

func amqpFrame(kind byte, payload string) string {
	return string(binary.BigEndian.AppendUint32([]byte{kind, 0, 1}, uint32(len(payload)))) + payload + "\xce"
}

const amqpAck = "\x00\x3c\x00\x50"

var framedConversations = map[string][]step{
	"Kafka": {
		kafkaRequest(&kmsg.ApiVersionsRequest{}, 0),
		fetchResponse(4, 100, 0), // no fetch waits for it
		kafkaRequest(&kmsg.CreateTopicsRequest{}, appfault.SetUp),
		kafkaRequest(&kmsg.ProduceRequest{Version: 3, TransactionID: new(strings.Repeat("x", 9000))}, appfault.Send),
		kafkaRequest(&kmsg.FetchRequest{Version: 4}, appfault.Poll),
		fetchResponse(4, 0, 0),
		kafkaRequest(&kmsg.FetchRequest{Version: 13}, appfault.Poll),
		fetchResponse(13, 100, appfault.Delivery),
		kafkaRequest(&kmsg.FetchRequest{Version: 13}, appfault.Poll),
		fetchResponse(13, 100_000, appfault.Delivery),
		kafkaRequest(&kmsg.HeartbeatRequest{Group: "g", MemberID: "m"}, appfault.Heartbeat),
		kafkaRequest(&kmsg.OffsetCommitRequest{}, appfault.Ack),
	},
	"AMQP": {
		request(amqpGreeting, 0),
		request(amqpFrame(1, "\x00\x32\x00\x0aqueue"), appfault.SetUp),
		request(amqpFrame(1, "\x00\x3c\x00\x28"), appfault.Send),
		request(amqpFrame(3, amqpAck+amqpFrame(1, amqpAck)), 0), // a body that looks like methods
		response(amqpFrame(1, amqpAck), 0),                      // a confirm
		request(amqpFrame(8, ""), 0),
		response(amqpFrame(1, "\x00\x3c\x00\x3ctag"), appfault.Delivery),
		request(amqpFrame(1, amqpAck), appfault.Ack),
	},
	"MQTT": {
		request("\x10\x04\x30\x30\x30\x30", 0),
		request("\x32\x80\x01"+strings.Repeat("\x40", 128), appfault.Send),
		response("\x40\x02\x00\x01", 0),
		request("\xc0\x00", 0),
		response("\x32\x03abc", appfault.Delivery),
		request("\x40\x02\x00\x01", appfault.Ack),
	},
}

var otherConversations = map[string][]step{
	"SQS": {
		request("POST / HTTP/1.1\r\nX-Amz-Target: AmazonSQS.CreateQueue\r\n\r\n", appfault.SetUp),
		request("POST / HTTP/1.1\r\nX-Amz-Target: AmazonSQS.SendMessageBatch\r\n\r\n", appfault.Send),
		request("POST / HTTP/1.1\r\n\r\nAction=ReceiveMessage", appfault.Poll),
		response(`{}`, 0),
		response(`{"Messages":[{"ReceiptHandle":"a"}]}`, appfault.Delivery),
		request("POST / HTTP/1.1\r\nX-Amz-Target: AmazonSQS.DeleteMessage\r\n\r\n", appfault.Ack),
	},
	"MNS": {
		request("PUT /queues/jobs HTTP/1.1\r\n", appfault.SetUp),
		request("POST /queues/jobs/messages HTTP/1.1\r\n", appfault.Send),
		request("GET /queues/jobs/messages?waitseconds=3 HTTP/1.1\r\n", appfault.Poll),
		response("<Message><ReceiptHandle>a</ReceiptHandle>", appfault.Delivery),
		request("DELETE /queues/jobs/messages?ReceiptHandle=a HTTP/1.1\r\n", appfault.Ack),
	},
	"TLS": {request("\x16\x03\x01", appfault.Unreadable), response("\x32\x03abc", 0)},
}

func TestEachProtocolHasItsMoments(t *testing.T) {
	for _, conversations := range []map[string][]step{framedConversations, otherConversations} {
		for name, steps := range conversations {
			var c Conn
			for i, s := range steps {
				require.Equal(t, s.want, s.feed(&c, s.data), "%s, step %d", name, i)
			}
		}
	}
}

func TestFramesMayComeInAnyPieces(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.SampledFrom([]string{"Kafka", "AMQP", "MQTT"}).Draw(t, "protocol")
		var c Conn
		for i, s := range framedConversations[name] {
			var moments appfault.Moments
			for piece := range slices.Chunk(s.data, rapid.IntRange(1, len(s.data)).Draw(t, "size")) {
				found := s.feed(&c, piece)
				require.Zero(t, moments&found, "a frame counts once")
				moments |= found
			}
			require.Equal(t, s.want, moments, "step %d", i)
		}
	})
}

func TestEveryVersionOfAHeartbeatNamesItsMember(t *testing.T) {
	for _, r := range []kmsg.Request{
		&kmsg.HeartbeatRequest{Group: "billing", Generation: 7, MemberID: "m-1"},
		&kmsg.SyncGroupRequest{Group: "billing", Generation: 7, MemberID: "m-1"},
		&kmsg.ConsumerGroupHeartbeatRequest{Group: "billing", MemberID: "m-1"},
	} {
		want := appfault.Member{Group: "billing", ID: "m-1"}
		want.HasConsumerProtocol = r.Key() == kmsg.ConsumerGroupHeartbeat.Int16()
		for version := range r.MaxVersion() + 1 {
			r.SetVersion(version)
			var c Conn
			c.Request(kafkaRequest(r, 0).data)
			require.Equal(t, want, c.Member(), "%T, version %d", r, version)
		}
	}
}

func FuzzConn(f *testing.F) {
	for _, steps := range framedConversations {
		for _, s := range steps {
			f.Add(slices.Concat(steps[0].data, s.data[:min(len(s.data), 200)]), []byte{})
		}
	}
	f.Add(kafkaRequest(&kmsg.FetchRequest{Version: 13}, 0).data, fetchResponse(13, 10, 0).data)
	f.Fuzz(func(t *testing.T, requests, responses []byte) {
		var c Conn
		require.Equal(t, appfault.Request, c.Request(requests)&(appfault.Request|appfault.Delivery))
		require.Zero(t, c.Response(responses)&^appfault.Delivery)
	})
}
