package oshost_test

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
)

func TestTheLastReferenceHasNoNameAndNoOtherHandle(t *testing.T) {
	h, err := oshost.New(oshost.Config{Data: t.TempDir(), Log: slog.DiscardHandler})
	require.NoError(t, err)
	t.Cleanup(func() { h.Close(nil) })
	vol, err := h.Disk().Volume(h.Root(), "v")
	require.NoError(t, err)
	f, err := vol.Open("first", host.Create)
	require.NoError(t, err)
	require.NoError(t, vol.Link("first", "second"))
	require.NoError(t, vol.Remove("first"))
	require.False(t, host.IsUnlinked(f))
	require.False(t, host.IsLastReference(f))

	reader, err := vol.Open("second", host.ReadOnly)
	require.NoError(t, err)
	require.NoError(t, vol.Remove("second"))
	require.True(t, host.IsUnlinked(reader))
	require.False(t, host.IsLastReference(f))

	require.NoError(t, reader.Close())
	require.True(t, host.IsLastReference(f))
}
