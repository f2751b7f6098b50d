package fsck

import (
	"bytes"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/objects/manifest"
	"github.com/weirmq/weir/controller/metadata"
)

func goldenManifest(t testing.TB) []byte {
	b, err := os.ReadFile("../objects/manifest/testdata/manifest.v1")
	require.NoError(t, err)
	return b
}

func TestEveryFlippedByteOfAManifestIsFound(t *testing.T) {
	good := goldenManifest(t)
	m, err := parseManifest(good)
	require.NoError(t, err)
	require.Equal(t, metadata.Coverage{Start: 1 << 33, End: 2 << 33, LeaderEpoch: 1, Bytes: 77, Manifest: true,
		Object: metadata.ObjectID{Broker: 1, Epoch: 3, Seq: 1}, Size: 1 << 33, CRC: 0xfedcba98}, m.extents[4][1])
	for i := range good {
		bad := bytes.Clone(good)
		bad[i] ^= 1
		_, err := parseManifest(bad)
		require.Error(t, err, "byte %d", i)
	}
}

func FuzzParseManifest(f *testing.F) {
	f.Add(goldenManifest(f))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := parseManifest(b)
		if err != nil {
			return
		}
		if other, err := manifest.Decode(m.id, b); err == nil {
			require.Len(t, m.children, len(other.Children))
		}
	})
}
