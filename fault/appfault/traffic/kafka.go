package traffic

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/fault/appfault"
	"github.com/weirmq/weir/internal/harness/kafkawire"
)

// The places in the header of a request. In a response, the correlation id follows the size.
const (
	kafkaSizeEnd       = 4
	kafkaVersionAt     = 6
	kafkaCorrelationAt = 8
	kafkaClientIDAt    = 12
	kafkaClientIDText  = 14
)

var (
	// A heartbeat fits in the head of a request.
	kafkaRequests = framing{kafkaSize, 4 << 10}
	// A response to a fetch that is longer than its head has records, unless it lists over a thousand partitions.
	kafkaResponses = framing{kafkaSize, 64 << 10}
)

func kafkaSize(head []byte) int {
	if len(head) < kafkaSizeEnd {
		return 0
	}
	return kafkaSizeEnd + int(binary.BigEndian.Uint32(head))
}

var kafkaMoments = map[kmsg.Key]appfault.Moments{
	kmsg.Produce: appfault.Send,

	kmsg.Fetch: appfault.Poll, kmsg.ShareFetch: appfault.Poll, kmsg.JoinGroup: appfault.Poll,

	kmsg.OffsetCommit: appfault.Ack, kmsg.TxnOffsetCommit: appfault.Ack, kmsg.EndTxn: appfault.Ack,
	kmsg.ShareAcknowledge: appfault.Ack,

	kmsg.CreateTopics: appfault.SetUp, kmsg.DeleteTopics: appfault.SetUp, kmsg.CreatePartitions: appfault.SetUp,
	kmsg.AlterConfigs: appfault.SetUp, kmsg.IncrementalAlterConfigs: appfault.SetUp, kmsg.CreateACLs: appfault.SetUp,
	kmsg.DeleteGroups: appfault.SetUp,
}

// mostFetches bounds the memory of a connection whose fetches get no response.
const mostFetches = 64

type kafka struct {
	requests, responses frames
	fetches             []fetch // that wait for their responses
	member              appfault.Member
}

type fetch struct {
	correlation uint32
	key         kmsg.Key
	version     int16
}

func (k *kafka) request(data []byte) appfault.Moments {
	return k.requests.read(data, kafkaRequests, k.classifyRequest)
}

func (k *kafka) response(data []byte) appfault.Moments {
	return k.responses.read(data, kafkaResponses, k.classifyResponse)
}

func (k *kafka) classifyRequest(head []byte) appfault.Moments {
	if len(head) < kafkaClientIDText {
		return 0
	}
	key := kmsg.Key(binary.BigEndian.Uint16(head[kafkaSizeEnd:]))
	version := int16(binary.BigEndian.Uint16(head[kafkaVersionAt:]))
	switch key {
	case kmsg.Fetch, kmsg.ShareFetch:
		k.fetches = append(k.fetches, fetch{binary.BigEndian.Uint32(head[kafkaCorrelationAt:]), key, version})
		k.fetches = k.fetches[max(0, len(k.fetches)-mostFetches):]
	case kmsg.SyncGroup, kmsg.Heartbeat, kmsg.ConsumerGroupHeartbeat:
		if member := memberOf(head, key, version); member.ID != "" {
			k.member = member
			return appfault.Heartbeat
		}
	}
	return kafkaMoments[key]
}

// memberOf returns the sender of a request that begins with a group, as SyncGroup and both kinds of heartbeat do. It
// reads only that beginning, because a decoder would trust the counts of what follows.
func memberOf(head []byte, key kmsg.Key, version int16) appfault.Member {
	request := key.Request()
	request.SetVersion(version)
	r := fields{rest: head[kafkaClientIDAt:]}
	r.text() // the client id is never compact
	if request.IsFlexible() {
		r.isCompact = true
		r.take(1) // clients put no tags in a header
	}
	member := appfault.Member{Group: r.text(), HasConsumerProtocol: key == kmsg.ConsumerGroupHeartbeat}
	if !member.HasConsumerProtocol {
		r.take(4) // the generation
	}
	member.ID = r.text()
	return member
}

// fields reads a request. Past its end, every field is empty.
type fields struct {
	rest      []byte
	isCompact bool
}

func (r *fields) take(n int) []byte {
	if n > len(r.rest) {
		r.rest = nil
		return nil
	}
	taken := r.rest[:max(0, n)]
	r.rest = r.rest[len(taken):]
	return taken
}

func (r *fields) text() string {
	if r.isCompact {
		length, size := binary.Uvarint(r.rest)
		r.take(size)
		return string(r.take(int(length) - 1))
	}
	length := r.take(2)
	if length == nil {
		return ""
	}
	return string(r.take(int(int16(binary.BigEndian.Uint16(length)))))
}

func (k *kafka) classifyResponse(head []byte) appfault.Moments {
	if len(head) < kafkaSizeEnd+4 {
		return 0
	}
	correlation := binary.BigEndian.Uint32(head[kafkaSizeEnd:])
	i := slices.IndexFunc(k.fetches, func(f fetch) bool { return f.correlation == correlation })
	if i < 0 {
		return 0
	}
	f := k.fetches[i]
	k.fetches = k.fetches[i+1:]
	if len(head) < kafkaSize(head) || f.hasRecords(head[kafkaSizeEnd:]) {
		return appfault.Delivery
	}
	return 0
}

func (f fetch) hasRecords(frame []byte) bool {
	response := f.key.Response()
	response.SetVersion(f.version)
	if kafkawire.Decode(frame, response) != nil {
		return false
	}
	size := 0
	switch response := response.(type) {
	case *kmsg.FetchResponse:
		for _, topic := range response.Topics {
			for _, partition := range topic.Partitions {
				size += len(partition.RecordBatches)
			}
		}
	case *kmsg.ShareFetchResponse:
		for _, topic := range response.Topics {
			for _, partition := range topic.Partitions {
				size += len(partition.Records)
			}
		}
	}
	return size > 0
}
