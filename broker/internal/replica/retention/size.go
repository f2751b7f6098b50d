package retention

import (
	"slices"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal/stream"
)

// maxSizeSlack caps sizeLimit.slack for large limits.
const maxSizeSlack = 32 << 20

// sizeLimit enforces retention.bytes. As in Kafka, a partition keeps at least that many bytes.
type sizeLimit struct {
	bytes   int64
	target  int64
	checkAt int64 // the next scan is due when View.Appended exceeds this
}

func newSizeLimit(bytes int64) sizeLimit { return sizeLimit{bytes: bytes, checkAt: -1} }

// slack is the excess that justifies neither a store request nor another scan.
func (s *sizeLimit) slack() int64 { return min(s.bytes/16, maxSizeSlack) }

func (s *sizeLimit) due(v View) bool { return s.bytes >= 0 && v.Appended > s.checkAt }

// scan raises the target to the end of the newest extent that is not needed to keep s.bytes. It counts from the newest
// end, because the size of the oldest extent includes what was already trimmed from it.
func (s *sizeLimit) scan(sc *host.Scope, log Log, v View) error {
	from := max(v.Start, s.target)
	stack := slices.Collect(log.Extents(from, v.End))
	complete := from >= v.End || len(stack) > 0 && stack[len(stack)-1].End >= v.End
	room := s.bytes // the bytes that are still to be kept
	for len(stack) > 0 {
		x := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		switch {
		case x.End <= from, x.Start >= v.End, x.Kind == stream.ExtentGap:
		case room <= 0 && x.End <= v.End:
			s.target, stack = x.End, nil
		case x.Kind == stream.ExtentEntry, x.Bytes > 0 && x.Bytes-room <= s.slack() && x.End <= v.End:
			room -= x.Bytes
		default:
			if x.Bytes > 0 && x.Bytes >= room {
				s.target = max(s.target, x.Start) // holds even if x cannot be read
			}
			children, err := log.Split(sc, x)
			if err != nil {
				return err
			}
			stack = append(stack, children...)
		}
	}
	if complete {
		const noOverflow = 1 << 60
		s.checkAt = v.Appended + min(max(room, 0), noOverflow) + s.slack()
	}
	return nil
}
