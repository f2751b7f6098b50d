package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestControllersFileRejectsEveryCorruptByte(t *testing.T) {
	addresses := []string{"10.0.0.1:9192", "weir.test:9192"}
	raw := encodeControllers(addresses)
	decoded, err := decodeControllers(raw)
	require.NoError(t, err)
	require.Equal(t, addresses, decoded)
	for i := range raw {
		_, err = decodeControllers(raw[:i])
		require.Error(t, err)
		raw[i] ^= 1
		_, err = decodeControllers(raw)
		require.Error(t, err)
		raw[i] ^= 1
	}
}

func FuzzControllersFile(f *testing.F) {
	f.Add(encodeControllers([]string{"a:1", "b:2"}))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if addresses, err := decodeControllers(raw); err == nil {
			require.Equal(t, raw, encodeControllers(addresses))
		}
	})
}
