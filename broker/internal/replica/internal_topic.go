package replica

import (
	"strings"

	"github.com/weirmq/weir/metadata"
)

// OffsetsTopic is internal whatever its id, because clusters have had it since before ids were marked.
const OffsetsTopic = "__consumer_offsets"

// internalIDPrefix begins the id of every other internal topic. The name is not enough: a user may have created an
// ordinary topic with it before it was reserved.
const internalIDPrefix = "weir-int"

// MarkInternal turns a random topic id into that of an internal topic.
func MarkInternal(id []byte) { copy(id, internalIDPrefix) }

// IsInternal reports whether a topic holds the log of a state machine rather than records.
func IsInternal(name string, id metadata.UUID) bool {
	return name == OffsetsTopic || strings.HasPrefix(string(id[:]), internalIDPrefix)
}
