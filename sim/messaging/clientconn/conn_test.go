package clientconn

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

// scripted returns one of its parts from each read, and then io.EOF. An empty part is a timeout.
type scripted struct {
	host.Conn
	parts []string
}

func (*scripted) SetDeadlines(_, _ host.Time) {}

func (s *scripted) Read(p []byte) (int, error) {
	if len(s.parts) == 0 {
		return 0, io.EOF
	}
	part := s.parts[0]
	s.parts = s.parts[1:]
	if part == "" {
		return 0, host.ErrTimeout
	}
	return copy(p, part), nil
}

func TestATimeoutInsideAPacketLosesNothing(t *testing.T) {
	const packets = "\x00\x00\x00\x03abc" + "\x00\x00\x00\x01d"
	for arrived := 1; arrived < len("\x00\x00\x00\x03abc"); arrived++ {
		c := &Conn{Conn: &scripted{parts: []string{packets[:arrived], "", packets[arrived:]}}}
		_, err := Receive(c, 0, ReadSized)
		require.ErrorIs(t, err, ErrSilent)
		for _, want := range []string{"abc", "d"} {
			got, err := Receive(c, 0, ReadSized)
			require.NoError(t, err)
			require.Equal(t, want, string(got))
		}
		_, err = Receive(c, 0, ReadSized)
		require.ErrorIs(t, err, ErrUnserved)
		require.NotErrorIs(t, err, ErrSilent)
	}
}

func TestWatchKeepsWhatArrivesAndNoticesTheEnd(t *testing.T) {
	c := &Conn{Conn: &scripted{parts: []string{"a", "b", "", "c"}}}
	require.NoError(t, c.Watch(0))
	require.Equal(t, "ab", string(c.Unread()))
	require.ErrorIs(t, c.Watch(0), io.EOF)
	require.Equal(t, "abc", string(c.Unread()))
}
