package fsck

import (
	"strings"

	"github.com/weirmq/weir/controller/metadata"
)

// internalIDPrefix begins the id of every internal topic but the offsets topic. A topic without it holds record
// batches, whatever its name.
const internalIDPrefix = "weir-int"

// logDecoder reads the streams of one internal topic.
type logDecoder struct {
	entry func(p []byte) (records uint32, err error)
	state func(p []byte) (keys int, err error)
}

// logDecoders has one row for each internal topic.
var logDecoders = map[string]*logDecoder{
	groupTopic: {decodeGroupEntry, decodeGroupState},
	mqttTopic:  {decodeMQTTEntry, decodeMQTTState},
	shareTopic: {decodeShareEntry, decodeShareState},
	txnTopic:   {decodeTxnEntry, decodeTxnState},
}

// decoderOf returns the decoder of an internal topic, and nil for a topic of record batches.
func decoderOf(t *metadata.Topic) *logDecoder {
	if t.Name != groupTopic && !strings.HasPrefix(string(t.ID[:]), internalIDPrefix) {
		return nil
	}
	return logDecoders[t.Name]
}
