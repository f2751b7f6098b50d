package apppage

import (
	"encoding/binary"
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
)

// largestBatch bounds the records of a batch once they are decompressed.
const largestBatch = 16 << 20

// key returns -1 for data in another protocol.
func (x *exchange) key() kmsg.Key {
	if x.request == nil {
		return -1
	}
	return kmsg.Key(binary.BigEndian.Uint16(x.request[4:]))
}

// decode returns nil for what is missing or malformed.
func (x *exchange) decode() (kmsg.Request, kmsg.Response) {
	request := x.key().Request()
	if request == nil || len(x.request) < headerBytes+2 {
		return nil, nil
	}
	request.SetVersion(int16(binary.BigEndian.Uint16(x.request[6:])))
	body := x.request[headerBytes+2:]
	clientID := max(0, int(int16(binary.BigEndian.Uint16(x.request[headerBytes:]))))
	if clientID > len(body) {
		return nil, nil
	}
	body, ok := skipTags(body[clientID:], request.IsFlexible())
	if !ok || request.ReadFrom(body) != nil {
		return nil, nil
	}
	if x.response == nil {
		return request, nil
	}
	response := request.ResponseKind()
	// A client that does not know the broker's versions yet must be able to read this one header.
	body, ok = skipTags(x.response[8:], request.IsFlexible() && x.key() != kmsg.ApiVersions)
	if !ok || response.ReadFrom(body) != nil {
		return request, nil
	}
	return request, response
}

// skipTags skips the tagged fields of a header. No version of Kafka defines any, so a header with some is malformed.
func skipTags(body []byte, hasTags bool) (rest []byte, ok bool) {
	if !hasTags {
		return body, true
	}
	if len(body) == 0 || body[0] != 0 {
		return nil, false
	}
	return body[1:], true
}

// topicNames is by topic id.
type topicNames map[[16]byte]string

func (n topicNames) learn(response kmsg.Response) {
	if metadata, ok := response.(*kmsg.MetadataResponse); ok {
		for _, t := range metadata.Topics {
			if t.Topic != nil {
				n[t.TopicID] = *t.Topic
			}
		}
	}
}

// of returns the name of a topic that a message gives by its name or by its id.
func (n topicNames) of(name string, id [16]byte) string {
	switch {
	case name != "":
		return name
	case n[id] != "":
		return n[id]
	}
	return fmt.Sprintf("topic-%x", id[:4])
}

func partitionName(topic string, partition int32) string {
	return fmt.Sprintf("%s/%d", topic, partition)
}

// eachRecord visits the records of some batches, until those end or one is cut off. It skips transaction markers.
func eachRecord(decoder *batch.Decoder, batches []byte, visit func(*batch.Record)) {
	for len(batches) > 0 {
		b, err := batch.Parse(batches)
		if err != nil {
			return
		}
		batches = batches[b.Size():]
		if b.Control() || decoder.Open(b) != nil {
			continue
		}
		var record batch.Record
		for decoder.Next(&record) {
			visit(&record)
		}
	}
}

// errorCodeOf returns the error of a whole response. Dozens of responses have that field, and no interface gives it.
func errorCodeOf(response kmsg.Response) int16 {
	if field := reflect.ValueOf(response).Elem().FieldByName("ErrorCode"); field.IsValid() {
		return int16(field.Int())
	}
	return 0
}

func errorName(code int16) string {
	if known := kerr.TypedErrorForCode(code); known != nil && known.Code == code {
		return known.Message
	}
	return fmt.Sprint("error code ", code)
}
