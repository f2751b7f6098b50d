package server

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUploadSize(t *testing.T) {
	for _, c := range []struct {
		args, refusal  string
		upload, object int64 // MiB
	}{
		{args: "", upload: 64, object: 256},
		{args: "--wal-size 256MiB", upload: 32, object: 256},
		{args: "--upload-size 256MiB --wal-size 3GiB", upload: 256, object: 256},
		{args: "--upload-size 512MiB --wal-size 4GiB", upload: 512, object: 512},
		{args: "--upload-size 256MiB", refusal: "needs a --wal-size of at least 2GiB"},
		{args: "--upload-size 256", refusal: "must be between 1MiB and 1GiB"},
	} {
		s, err := settings(t, "", strings.Fields(c.args)...)
		require.NoError(t, err)
		cfg, err := s.node()
		if c.refusal != "" {
			require.ErrorContains(t, err, c.refusal)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, []int64{c.upload, c.object}, []int64{cfg.UploadBytes >> 20, cfg.ObjectBytes >> 20}, c.args)
	}
}
