package server

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWALStoreSettingsAreChecked(t *testing.T) {
	const store = "--wal object --wal-objstore-config w.yaml "
	for args, want := range map[string]string{
		store + "--previous-wal-objstore-config w.yaml": "are the same file",
		store + "--max-feature-level 5":                 "runs only at level 9 or above",
		store + "--abandon-wal-store yes":               "expected the ID",
		"--wal-objstore-config w.yaml":                  "needs --wal object",
		"--previous-wal-objstore-config w.yaml":         "",
		store:                                           "",
		"--wal-objstore-config w.yaml --cluster-listen 127.0.0.1:1 --form --objstore-config s.yaml": "",
	} {
		c, err := settings(t, "", strings.Fields(args)...)
		if err == nil {
			err = c.walStore.refuseUnused(&c)
		}
		if want == "" {
			require.NoError(t, err, args)
		} else {
			require.ErrorContains(t, err, want, args)
		}
	}
}
