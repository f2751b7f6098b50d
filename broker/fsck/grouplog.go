package fsck

import (
	"encoding/binary"
	"fmt"
)

// The group log, as docs/internals/format/group-log.md draws it.
const (
	groupTopic    = "__consumer_offsets"
	groupMagic    = 'G'
	groupHead     = 8
	groupSnapshot = "wGST"

	groupNamedOffsets   = 1
	groupMembership     = 2
	groupGone           = 3
	groupNamedForgotten = 4
	groupOffsets        = 5
	groupForgotten      = 6
	groupExpiring       = 7
	groupConsumer       = 8
	groupPending        = 9
	groupMarker         = 10
	groupShare          = 11
	groupStreams        = 12
	groupEpochs         = 13
)

// decodeGroupEntry reads the records of an entry of the group log and returns how many there are.
func decodeGroupEntry(p []byte) (n uint32, err error) {
	for ; len(p) > 0; n++ {
		size, err := decodeGroupRecord(p)
		if err != nil {
			return n, fmt.Errorf("group record %d: %w", n, err)
		}
		p = p[size:]
	}
	return n, nil
}

// decodeGroupRecord reads one record off p and returns how many bytes it takes.
func decodeGroupRecord(p []byte) (int, error) {
	if len(p) < groupHead+4 || p[0] != groupMagic {
		return 0, fmt.Errorf("it does not begin with %c", groupMagic)
	}
	n := binary.BigEndian.Uint32(p[4:])
	if p[1] != 1 || p[3] != 0 || uint64(n) > uint64(len(p)-groupHead-4) {
		return 0, fmt.Errorf("version %d, %d bytes in %d", p[1], n, len(p))
	}
	end := groupHead + int(n)
	if crc(p[:end]) != binary.BigEndian.Uint32(p[end:]) {
		return 0, fmt.Errorf("its checksum is wrong")
	}
	r := &varints{p: p[groupHead:end]}
	r.str() // group
	switch p[2] {
	case groupOffsets, groupNamedOffsets:
		r.offsets(p[2] == groupOffsets)
	case groupExpiring:
		r.expiringOffsets()
	case groupMembership:
		r.membership()
	case groupConsumer, groupShare:
		r.consumerGroup()
	case groupStreams:
		r.streamsGroup()
	case groupEpochs:
		r.assignmentEpochs(r.consumerGroup())
	case groupPending:
		r.numbers(3) // producer id, epoch, ordinal
		r.offsets(true)
	case groupMarker:
		r.numbers(5) // and coordinator epoch, time
		r.flag()     // commit
		r.flag()     // transient
	case groupGone:
	case groupForgotten, groupNamedForgotten:
		for k := r.count(); k > 0 && !r.bad; k-- {
			r.part(p[2] == groupForgotten)
		}
	default:
		return 0, fmt.Errorf("unknown kind %d", p[2])
	}
	if r.bad || len(r.p) > 0 {
		return 0, fmt.Errorf("its body of %d bytes, kind %d, cannot be read", n, p[2])
	}
	return end + 4, nil
}

// decodeGroupState reads a snapshot and returns how many groups it has.
func decodeGroupState(p []byte) (int, error) {
	if len(p) < 8+4 || string(p[:4]) != groupSnapshot {
		return 0, fmt.Errorf("it does not begin with %s", groupSnapshot)
	}
	body := p[:len(p)-4]
	if p[4] < 1 || p[4] > 5 || !blank(p[5:8]) {
		return 0, fmt.Errorf("it has version %d, this build supports 1 to 5", p[4])
	}
	if crc(body) != binary.BigEndian.Uint32(p[len(body):]) {
		return 0, fmt.Errorf("its checksum is wrong")
	}
	r := &varints{p: body[8:]}
	n := r.count()
	last := ""
	for i := uint64(0); i < n && !r.bad; i++ {
		id := r.str()
		r.bad = r.bad || i > 0 && id <= last
		last = id
		switch r.u() {
		case 0:
		case 1:
			r.membership()
		case 2:
			r.bad = r.bad || p[4] < 3
			r.consumerGroup()
		case 3:
			r.bad = r.bad || p[4] < 4
			r.consumerGroup()
		case 4:
			r.bad = r.bad || p[4] < 5
			r.streamsGroup()
		case 5:
			r.bad = r.bad || p[4] < 5
			r.assignmentEpochs(r.consumerGroup())
		default:
			r.bad = true
		}
		r.offsets(p[4] >= 2)
		if p[4] >= 3 {
			r.expiringOffsets()
		}
	}
	if p[4] >= 4 {
		r.groupTransactions(n)
	}
	if r.bad || len(r.p) > 0 {
		return 0, fmt.Errorf("its %d bytes cannot be read", len(p))
	}
	return int(n), nil
}

// varints takes fields of variable size off a slice. Past the end it gives zeros and is bad.
type varints struct {
	p   []byte
	bad bool
}

func (r *varints) u() uint64 {
	x, n := binary.Uvarint(r.p)
	if n <= 0 {
		r.bad, r.p = true, nil
		return 0
	}
	r.p = r.p[n:]
	return x
}

func (r *varints) v() int64 {
	x, n := binary.Varint(r.p)
	if n <= 0 {
		r.bad, r.p = true, nil
		return 0
	}
	r.p = r.p[n:]
	return x
}

// count reads how many elements follow; each takes a byte at least.
func (r *varints) count() uint64 {
	n := r.u()
	if n > uint64(len(r.p)) {
		r.bad = true
		return 0
	}
	return n
}

func (r *varints) str() string {
	n := r.count()
	s := string(r.p[:n])
	r.p = r.p[n:]
	return s
}

// part reads a topic, with its id if ids says that there is one, and a partition.
func (r *varints) part(ids bool) {
	r.str()
	if ids {
		r.topicID()
	}
	r.v()
}

func (r *varints) topicID() {
	if len(r.p) < 16 {
		r.bad, r.p = true, nil
		return
	}
	r.p = r.p[16:]
}

func (r *varints) offsets(ids bool) {
	for n := r.count(); n > 0 && !r.bad; n-- {
		r.offset(ids)
	}
}

func (r *varints) expiringOffsets() {
	for n := r.count(); n > 0 && !r.bad; n-- {
		note, expires := r.offset(true), r.v()
		r.bad = r.bad || isBadRemotingOffset(note, expires)
	}
}

// offset returns its metadata.
func (r *varints) offset(ids bool) string {
	r.part(ids)
	r.v() // offset
	r.v() // leader epoch
	r.v() // committed at
	return r.str()
}

func (r *varints) membership() {
	r.v() // since
	r.v() // generation
	for range 3 {
		r.str() // protocol type, protocol, leader
	}
	for n := r.count(); n > 0 && !r.bad; n-- {
		for range 4 {
			r.str() // member, instance, client, host
		}
		r.v() // session timeout
		r.v() // rebalance timeout
		r.str()
		r.str()
	}
}

// list reads a count, and then that many elements.
func (r *varints) list(element func()) {
	for n := r.count(); n > 0 && !r.bad; n-- {
		element()
	}
}

// consumerGroup reads an update, and returns how many partitions each of its members has.
func (r *varints) consumerGroup() (owned []uint64) {
	r.v()                      // updated at
	r.v()                      // epoch
	r.list(func() { r.str() }) // removed members
	r.list(func() {
		for range 7 {
			r.str() // member, instance, client, host, rack, assignor, regular expression
		}
		r.list(func() { r.str() }) // topics
		for range 3 {
			r.v() // rebalance timeout, epoch, previous epoch
		}
		var partitions uint64
		for range 2 { // assigned and revoking partitions
			r.list(func() {
				r.topicID()
				r.list(func() {
					r.v()
					partitions++
				})
			})
		}
		owned = append(owned, partitions)
		r.v() // session timeout
		r.list(func() {
			r.str() // protocol
			r.str() // subscription
		})
	})
	return owned
}

// assignmentEpochs reads, for each member, no epochs or one for each of its partitions.
func (r *varints) assignmentEpochs(owned []uint64) {
	for _, partitions := range owned {
		n := r.count()
		r.bad = r.bad || n != 0 && n != partitions
		r.numbers(int(n))
	}
}

// streamsGroup reads an update of a streams group, which has a length prefix.
func (r *varints) streamsGroup() {
	u := &varints{p: []byte(r.str())}
	u.numbers(3) // updated at, epoch, endpoint epoch
	u.str()      // who asked for a shutdown
	switch u.u() {
	case 0:
	case 1:
		u.v() // topology epoch
		u.list(u.subtopology)
	default:
		u.bad = true
	}
	u.strs() // removed members
	u.list(func() {
		for range 7 {
			u.str() // member, instance, process, rack, client, host, endpoint host
		}
		u.v()        // endpoint port
		u.pairs()    // client tags
		u.numbers(5) // topology epoch, session and rebalance timeouts, epoch, previous epoch
		u.list(func() { u.numbers(4) })
	})
	r.bad = r.bad || u.bad || len(u.p) > 0
}

func (r *varints) subtopology() {
	internalTopic := func() {
		r.str()
		r.numbers(2) // partitions, replication factor
		r.pairs()
	}
	r.str()
	r.strs() // source topics
	r.list(internalTopic)
	r.strs() // repartition sinks
	r.list(internalTopic)
	r.list(func() { // copartition groups
		r.list(func() { r.v() })
		r.list(func() { r.v() })
	})
}

func (r *varints) strs() { r.list(func() { r.str() }) }

func (r *varints) pairs() {
	r.list(func() {
		r.str()
		r.str()
	})
}

func (r *varints) numbers(n int) {
	for range n {
		r.v()
	}
}

func (r *varints) flag() {
	if r.u() > 1 {
		r.bad = true
	}
}

// groupTransactions reads the last section of a snapshot that has so many groups.
func (r *varints) groupTransactions(groups uint64) {
	r.list(func() { r.numbers(5) }) // last markers
	open := map[int64]bool{}
	r.list(func() {
		open[r.v()] = true
		r.numbers(2) // epoch, ordinal
	})
	for range groups {
		r.list(func() {
			r.offset(true)
			if !open[r.v()] {
				r.bad = true
			}
			r.flag() // superseded
		})
	}
}
