package rocketmq

import (
	"time"

	"github.com/weirmq/weir/internal/grpcwire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/transfer"
)

const (
	// patience is longer than in other protocols. The calls of a connection share a flow-control window, so those that
	// wait for memory can hold one up through no fault of the client.
	patience = waitMax + transfer.Patience
	// pieceBytes is read at a time, because a Stream returns only when it has filled the buffer.
	pieceBytes = 32 << 10
)

// timedStream moves one message in pieces, which share its deadline.
type timedStream struct {
	clock  host.Clock
	stream grpcwire.Stream
	bytes  int // of the message
	until  host.Time
}

func (s *timedStream) setDeadline() {
	s.until = s.clock.Now().Add(stallMax * time.Duration(1+s.bytes>>20))
}

// timeout is never 0, which a Stream takes for no limit.
func (s *timedStream) timeout() time.Duration { return max(s.until.Sub(s.clock.Now()), 1) }

func (s *timedStream) Read(p []byte) (int, error) {
	p = p[:min(len(p), pieceBytes)]
	if err := s.stream.Read(p, s.timeout()); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (s *timedStream) writev(pieces [][]byte) (written int64, _ error) {
	for _, p := range pieces {
		if err := s.stream.Write(p, s.timeout()); err != nil {
			return written, err
		}
		written += int64(len(p))
	}
	return written, nil
}
