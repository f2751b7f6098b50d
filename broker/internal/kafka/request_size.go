package kafka

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/importwire"
)

const (
	// emptyProduced is how many topics and partitions a Produce request may name without any records for them.
	emptyProduced = 64
	// producedMax bounds them in any request: more than clients have, and 40 MB once they are decoded.
	producedMax = 1 << 17
)

// skimmer steps through a request's body and keeps nothing of it. After the first step past the end bad is set, and
// everything reads as zero.
type skimmer struct {
	p        []byte
	flexible bool // KIP-482: compact lengths, tags
	bad      bool
	things   int // elements of lists, and tags: each takes memory of its own once it is decoded
	most     int // more of them are bad

	records  []byte // the latest field of bytes
	imported int    // batches that the imports of a Produce request carry
	gaps     int    // empty batches that the broker adds to those, at most
}

func (s *skimmer) fail() { s.bad, s.p = true, nil }

func (s *skimmer) skip(n int) {
	if n > len(s.p) {
		s.fail()
		return
	}
	s.p = s.p[max(0, n):] // what is not there has a length of -1
}

func (s *skimmer) uvarint() int {
	v, n := binary.Uvarint(s.p)
	if n <= 0 || v > 1<<32-1 {
		s.fail()
		return 0
	}
	s.p = s.p[n:]
	return int(v)
}

// length is that of a string (size 2), of bytes or a list (size 4); below 0 for none.
func (s *skimmer) length(size int) int {
	if s.flexible {
		return s.uvarint() - 1
	}
	p := s.p
	if s.skip(size); s.bad {
		return 0
	}
	if size == 2 {
		return int(int16(binary.BigEndian.Uint16(p)))
	}
	return int(int32(binary.BigEndian.Uint32(p)))
}

// count takes note of n things that come next. Each takes a byte at least.
func (s *skimmer) count(n int) {
	if s.things += n; n > len(s.p) || s.things > s.most {
		s.fail()
	}
}

// walk steps over fields, which are not the end of their structure.
func (s *skimmer) walk(fields []field) {
	for i := range fields {
		switch f := &fields[i]; f.kind {
		case 0:
			s.skip(f.size)
		case 's':
			s.skip(s.length(2))
		case 'b':
			n := s.length(4)
			s.records = s.p[:min(max(n, 0), len(s.p))]
			s.skip(n)
		case '?':
			present := len(s.p) > 0 && int8(s.p[0]) != -1
			if s.skip(1); present {
				s.walk(f.list)
				s.tags(0)
			}
		default:
			n := max(0, s.length(4))
			for s.count(n); n > 0 && !s.bad; n-- {
				s.walk(f.list)
				if f.kind == '[' {
					s.tags(0)
				}
			}
		}
	}
}

// tags steps over the tags at the end of a structure. The one with number 1 is a structure itself, with so many bytes
// before its own tags, unless inside is 0.
func (s *skimmer) tags(inside int) {
	if !s.flexible {
		return
	}
	n := s.uvarint()
	for s.count(n); n > 0 && !s.bad; n-- {
		tag, size := s.uvarint(), s.uvarint()
		if tag == 1 && inside > 0 && size <= len(s.p) {
			within := skimmer{p: s.p[:size], flexible: true, most: s.most}
			within.skip(inside)
			within.tags(0)
			s.bad = s.bad || within.bad
		}
		if tag == importwire.Tag && size <= len(s.p) {
			s.countImport(s.p[:size])
		}
		s.skip(size)
	}
}

// replicaState is how many bytes a Fetch request says of a follower before the tags of that.
const replicaState = 12

// check refuses a body that cannot be decoded, or costs too much. The decoder takes one tag after the other where
// nothing comes any more, up to the four billion that may be announced. And a Produce request may be large for the sake
// of its records only: what it names is decoded, has an outcome and is answered, which takes some 300 bytes for each
// partition, and naming one takes six. One with records takes a batch. It returns the number of elements in lists.
func (c *call) check(body []byte) (elements int, _ error) {
	s := skimmer{p: body, flexible: c.req.IsFlexible(), most: len(body)}
	inside := 0
	switch c.key {
	case 0: // each partition may have a topic of its own
		s.most = min(producedMax, emptyProduced+2*len(body)/batch.HeaderSize)
	case 1:
		inside = replicaState
	}
	s.walk(c.api.layouts[c.version-c.api.min])
	s.tags(inside)
	switch {
	case s.things > s.most:
		return 0, hangUp("%s v%d request of %d bytes has at least %d elements; the limit is %d",
			kmsg.NameForKey(c.key), c.version, len(body), s.things, s.most)
	case s.bad:
		return 0, hangUp("%s v%d request is truncated", kmsg.NameForKey(c.key), c.version)
	}
	c.meter.gapBytes = int64(s.gaps) * batch.HeaderSize
	return s.things + s.imported + s.gaps, nil
}
