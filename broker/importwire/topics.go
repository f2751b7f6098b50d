package importwire

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/manage"
)

// Limits of a Request.
const (
	RequestBytesMax = 1 << 20
	TopicsMax       = 10_000
	// TextBytesMax bounds a reason, and each id of a Source.
	TextBytesMax = 1024
	// A note may take NoteBytesMax, and NoteBytesPerPartition more for each partition of its topic.
	NoteBytesMax          = 4096
	NoteBytesPerPartition = 64
)

// Conflict is the code of a *manage.Error for a Change that does not fit the topic's state. Repeating it does not help.
const Conflict manage.Code = "conflict"

// Phase is how far the import of a topic has come. Until it is Promoted, a topic refuses ordinary writes, and neither
// retention nor compaction removes its records.
type Phase string

// The phases. Only Copying accepts an Append, and only Promoted is final.
const (
	Copying  Phase = "copying"
	Stopped  Phase = "stopped"
	Sealed   Phase = "sealed"
	Promoted Phase = "promoted"
)

// Source identifies the Kafka topic that is copied. The broker only compares the ids.
type Source struct {
	ClusterID string `json:"clusterId"`
	TopicID   string `json:"topicId"` // empty if the source is too old to have one
}

// Topic is the state of an import. Lists are indexed by partition.
type Topic struct {
	Name    string   `json:"name"`
	ID      [16]byte `json:"id"`      // on weir
	Version uint64   `json:"version"` // from 1; every change raises it
	Source  Source   `json:"source"`
	Phase   Phase    `json:"phase"`
	Reason  string   `json:"reason,omitempty"` // why it was stopped; a forced promotion keeps it

	Starts []int64 `json:"starts"` // the offsets at which the partitions began
	// Ends has the offsets at which weir's own records begin. It is set once the topic is Promoted, and in the result of
	// Seal. Partitions that were added after the promotion are in neither list.
	Ends   []int64 `json:"ends,omitempty"`
	Forced bool    `json:"forced,omitempty"`

	// CaughtUp is a time at which the source had nothing that the copy lacks now or, during the first pass, the time at
	// which that pass began. It is in Unix milliseconds of the copier's clock.
	CaughtUp int64 `json:"caughtUp"`
	// Holds has the offsets from which retention and compaction leave a Promoted topic alone. If it is not empty, it
	// holds all records of the partitions that it lacks.
	Holds []int64 `json:"holds,omitempty"`
	// Note is whatever else the copier has to remember. The broker does not read it.
	Note string `json:"note,omitempty"`
}

// Op selects what a Request does.
type Op string

// The operations. Each comment names the fields of a Change that it uses besides Name and IfVersion. All may be
// repeated after an unknown outcome. All but Create change either every topic of the request or none.
const (
	// Describe returns the named topics, or all without names. It omits those that were never imported.
	Describe Op = "describe"
	// Create makes topics in the phase Copying: Source, Starts, Configs, CaughtUp, Note. If a topic is already being
	// copied from that source, it only adds the missing partitions. Another topic of the name is a Conflict.
	Create Op = "create"
	// Record stores progress: CaughtUp if it is later, Note and Holds if they are set, and Release.
	Record Op = "record"
	// Stop ends the copying of topics that are not Promoted: Reason. The first reason stays.
	Stop Op = "stop"
	// Resume returns Sealed topics to Copying, and with Force also Stopped ones. A promotion under way then fails.
	Resume Op = "resume"
	// Seal makes the leaders refuse every further Append, and returns the Ends that they confirm. A Stopped topic is a
	// Conflict.
	Seal Op = "seal"
	// Promote seals the topics, compares the confirmed ends with Ends, and makes all topics writable in one metadata
	// command: Ends, Holds, Note. If an end differs, that is a Conflict and the topics stay Sealed. With Force it takes
	// the ends as they are, and Stopped topics too.
	Promote Op = "promote"
)

// Request is served by any broker. Describe needs the ACL operation Describe on a topic, and the others need Alter.
// A new topic also needs Create.
type Request struct {
	Op     Op       `json:"op"`
	Topics []Change `json:"topics,omitempty"`
	Force  bool     `json:"force,omitempty"`
}

// Change is one topic of a Request. Topic explains the fields that they share.
type Change struct {
	Name      string `json:"name"`
	IfVersion uint64 `json:"ifVersion,omitempty"` // unless 0, any other Topic.Version is a Conflict

	Source   Source            `json:"source,omitzero"`
	Starts   []int64           `json:"starts,omitempty"`
	Configs  map[string]string `json:"configs,omitempty"` // as in CreateTopics
	Reason   string            `json:"reason,omitempty"`
	Ends     []int64           `json:"ends,omitempty"`
	CaughtUp int64             `json:"caughtUp,omitempty"`
	Holds    []int64           `json:"holds,omitempty"`
	Release  bool              `json:"release,omitempty"` // removes the holds
	Note     *string           `json:"note,omitempty"`
}

// Kafka returns the Kafka request that carries r.
func (r Request) Kafka() *kmsg.DescribeClusterRequest {
	data, _ := json.Marshal(r) // it has only strings and integers
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(Tag, data)
	return req
}

// ResultOf returns the topics of a Request as they are afterwards, in its order or else by name. A refusal is a
// *manage.Error. After the code manage.Unavailable, send the request again.
func ResultOf(resp *kmsg.DescribeClusterResponse) ([]Topic, error) {
	data, found := Field(&resp.UnknownTags)
	if !found {
		return nil, manage.Errorf(manage.NeedsUpgrade, "the target is not a weir cluster that can import topics")
	}
	return manage.DecodeResponse[[]Topic](data)
}

// Field returns the content of the field Tag.
func Field(tags *kmsg.Tags) (data []byte, found bool) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == Tag {
			data, found = value, true
		}
	})
	return data, found
}

// DecodeRequest refuses unknown fields, because ignoring one could widen a change.
func DecodeRequest(data []byte) (r Request, _ error) {
	if len(data) > RequestBytesMax {
		return r, manage.Errorf(manage.Invalid, "the request exceeds %d bytes; name fewer topics", RequestBytesMax)
	}
	// Topics are counted first, because a Change takes many times the bytes of an empty one in JSON.
	var counted struct{ Topics topicLimit }
	if limit, ok := errors.AsType[*manage.Error](json.NewDecoder(bytes.NewReader(data)).Decode(&counted)); ok {
		return r, limit
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&r); err != nil {
		return r, manage.Errorf(manage.Invalid, "invalid request: %.200v; use the broker's release of weir", err)
	}
	named := make(map[string]bool, len(r.Topics))
	for _, c := range r.Topics {
		if named[c.Name] {
			return r, manage.Errorf(manage.Invalid, "the request names topic %.249q twice", c.Name)
		}
		named[c.Name] = true
	}
	return r, nil
}

// topicLimit refuses a list of more than TopicsMax topics, and keeps nothing of it.
type topicLimit struct{}

func (*topicLimit) UnmarshalJSON(list []byte) error {
	var topics []struct{}
	_ = json.Unmarshal(list, &topics) // DecodeRequest reports what is malformed
	if len(topics) > TopicsMax {
		return manage.Errorf(manage.Invalid, "the request names %d topics; the limit is %d", len(topics), TopicsMax)
	}
	return nil
}
