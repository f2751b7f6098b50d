package streamsgroup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/internal/fieldcodec"
)

// The layout is drawn in docs/internals/format/group-log.md.

// varintMax bounds a length, a count or a 32-bit number. A 64-bit number counts as two.
const varintMax = binary.MaxVarintLen32

// The flags of a held replica.
const (
	flagStandby = 1 << iota
	flagRevoking
)

var errMalformed = errors.New("malformed streams group update")

func appendString(p []byte, s string) []byte {
	return append(binary.AppendUvarint(p, uint64(len(s))), s...)
}

func appendInt[T int16 | int32 | int64](p []byte, v T) []byte {
	return binary.AppendVarint(p, int64(v))
}

func appendList[T any](p []byte, list []T, element func([]byte, T) []byte) []byte {
	p = binary.AppendUvarint(p, uint64(len(list)))
	for _, x := range list {
		p = element(p, x)
	}
	return p
}

func appendKeyValue(p []byte, kv KeyValue) []byte {
	return appendString(appendString(p, kv.Key), kv.Value)
}

func appendInternalTopic(p []byte, t InternalTopic) []byte {
	p = appendInt(appendInt(appendString(p, t.Name), t.Partitions), t.ReplicationFactor)
	return appendList(p, t.Configs, appendKeyValue)
}

func appendTopology(p []byte, t *Topology) []byte {
	return appendList(appendInt(p, t.Epoch), t.Subtopologies, func(p []byte, s Subtopology) []byte {
		p = appendList(appendString(p, s.ID), s.Sources, appendString)
		p = appendList(p, s.Repartitions, appendInternalTopic)
		p = appendList(p, s.Sinks, appendString)
		p = appendList(p, s.Changelogs, appendInternalTopic)
		return appendList(p, s.Copartitions, func(p []byte, c Copartition) []byte {
			return appendList(appendList(p, c.Sources, appendInt), c.Repartitions, appendInt)
		})
	})
}

// appendMetadata encodes everything but the epochs and the replicas.
func (m *memberState) appendMetadata(p []byte) []byte {
	for _, s := range []string{m.id, m.instance, m.process, m.rack, m.clientID, m.clientHost, m.endpoint.Host} {
		p = appendString(p, s)
	}
	p = appendList(appendInt(p, int32(m.endpoint.Port)), m.tags, appendKeyValue)
	p = appendInt(p, m.topologyEpoch)
	return appendInt(appendInt(p, m.session.Milliseconds()), m.rebalance.Milliseconds())
}

func appendMember(p []byte, m memberState) []byte {
	p = appendInt(appendInt(m.appendMetadata(p), m.epoch), m.previousEpoch)
	return appendList(p, m.held, func(p []byte, h heldReplica) []byte {
		var flags int16
		if h.standby {
			flags |= flagStandby
		}
		if h.revoking {
			flags |= flagRevoking
		}
		return appendInt(appendInt(appendInt(appendInt(p, h.subtopology), h.partition), h.since), flags)
	})
}

func (u *Update) encode() []byte {
	p := appendInt(appendInt(appendInt(nil, u.updated), u.epoch), u.endpointEpoch)
	p = appendString(p, u.shutdownBy)
	if u.topology == nil {
		p = append(p, 0)
	} else {
		p = append(append(p, 1), u.topology.encoded...)
	}
	return appendList(appendList(p, u.removed, appendString), u.members, appendMember)
}

func readInt16(r *fieldcodec.Reader) int16 { return fieldcodec.Signed[int16](r) }
func readInt32(r *fieldcodec.Reader) int32 { return fieldcodec.Signed[int32](r) }

func readMillis(r *fieldcodec.Reader) time.Duration {
	return time.Duration(readInt32(r)) * time.Millisecond
}

func readStrings(r *fieldcodec.Reader) []string {
	return fieldcodec.Elements(r, (*fieldcodec.Reader).Text)
}

func readKeyValue(r *fieldcodec.Reader) KeyValue { return KeyValue{r.Text(), r.Text()} }

func readInternalTopic(r *fieldcodec.Reader) InternalTopic {
	return InternalTopic{r.Text(), readInt32(r), readInt16(r), fieldcodec.Elements(r, readKeyValue)}
}

func readSubtopology(r *fieldcodec.Reader) Subtopology {
	return Subtopology{
		ID: r.Text(), Sources: readStrings(r), Repartitions: fieldcodec.Elements(r, readInternalTopic),
		Sinks: readStrings(r), Changelogs: fieldcodec.Elements(r, readInternalTopic),
		Copartitions: fieldcodec.Elements(r, func(r *fieldcodec.Reader) Copartition {
			return Copartition{fieldcodec.Elements(r, readInt16), fieldcodec.Elements(r, readInt16)}
		}),
	}
}

func readHeldReplica(r *fieldcodec.Reader) heldReplica {
	t := task{readInt32(r), readInt32(r)}
	since := readInt32(r)
	flags := fieldcodec.Signed[uint16](r)
	r.Require(t.subtopology >= 0 && t.partition >= 0 && flags <= flagStandby|flagRevoking)
	return heldReplica{replica{t, flags&flagStandby != 0}, since, flags&flagRevoking != 0}
}

func readMember(r *fieldcodec.Reader) memberState {
	m := memberState{
		id: r.Text(), instance: r.Text(), process: r.Text(), rack: r.Text(),
		clientID: r.Text(), clientHost: r.Text(), endpoint: Endpoint{r.Text(), fieldcodec.Signed[uint16](r)},
		tags: fieldcodec.Elements(r, readKeyValue), topologyEpoch: readInt32(r), session: readMillis(r),
		rebalance: readMillis(r), epoch: readInt32(r), previousEpoch: readInt32(r),
		held: fieldcodec.Elements(r, readHeldReplica),
	}
	for i := 1; i < len(m.held); i++ {
		r.Require(compareReplicas(m.held[i-1].replica, m.held[i].replica) < 0)
	}
	return m
}

// DecodeUpdate decodes the result of Group.Flush or Stored.Encode.
func DecodeUpdate(p []byte) (*Update, error) {
	r := new(fieldcodec.NewReader(p))
	u := &Update{header: header{fieldcodec.Signed[int64](r), readInt32(r), readInt32(r), r.Text()}}
	topologies := r.Count()
	r.Require(topologies <= 1 && len(u.shutdownBy) <= shutdownByMax)
	var epoch int32
	var subtopologies []Subtopology
	if topologies == 1 {
		epoch = readInt32(r)
		subtopologies = fieldcodec.Elements(r, readSubtopology)
	}
	u.removed = readStrings(r)
	u.members = fieldcodec.Elements(r, readMember)
	if !r.Complete() {
		return nil, errMalformed
	}
	if topologies == 0 {
		return u, nil
	}
	var err error
	if u.topology, err = NewTopology(epoch, subtopologies); err != nil {
		return nil, fmt.Errorf("%w: %v", errMalformed, err)
	}
	return u, nil
}
