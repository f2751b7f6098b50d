package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzRunningFile(f *testing.F) {
	valid := running{born: 1798279778547250235, store: 0xc12fde2f}
	got, ok := decodeRunning(valid.encode())
	require.True(f, ok)
	require.Equal(f, valid, got)
	f.Add(valid.encode())
	f.Add(valid.encode()[:30])
	f.Fuzz(func(t *testing.T, raw []byte) {
		if r, ok := decodeRunning(raw); ok {
			require.Equal(t, raw, r.encode())
		}
	})
}
