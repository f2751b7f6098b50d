package tunnel

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/fieldcodec"
	"github.com/weirmq/weir/internal/host"
)

var sampleMessages = []message{{
	link:     linkID{1, 2},
	statuses: []status{{stream: 3, client: &host.Peer{Addr: "a", Name: "n"}, credit: 4, wanted: 5, flags: writeClosed}},
	segments: []segment{{stream: 3, offset: 6, data: []byte("d")}},
}}

func TestTheBytesOfAMessage(t *testing.T) {
	want := []byte{2, 2, 4, 2, 6, 2, 2, 'a', 2, 'n', 8, 10, 8, 2, 6, 12, 2, 'd'}
	require.Equal(t, want, encode(nil, sampleMessages, codeMessages))
}

func requireRoundTrip[T any](t *testing.T, data []byte, code func(*fieldcodec.Coder, *T)) {
	if value, err := decode(data, code); err == nil {
		again, err := decode(encode(nil, value, code), code)
		require.NoError(t, err)
		require.Equal(t, value, again)
	}
}

func FuzzTunnelRequests(f *testing.F) {
	f.Add(encode(nil, sampleMessages, codeMessages))
	f.Add(encode(nil, notice{1, 2, 3, 4, 5}, codeNotice))
	f.Add(encode(nil, connectRequest{linkID{1, 2}, 3, 4, "a", 5}, codeConnect))
	f.Fuzz(func(t *testing.T, data []byte) {
		requireRoundTrip(t, data, codeMessages)
		requireRoundTrip(t, data, codeNotice)
		requireRoundTrip(t, data, codeConnect)
	})
}
