package server

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/internal/host/oshost"
)

// serveListing returns the file of an S3 store that lists keys in the given order.
func serveListing(t *testing.T, keys ...string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var contents strings.Builder
		for _, key := range keys {
			if strings.HasPrefix(key, r.URL.Query().Get("prefix")) {
				fmt.Fprintf(&contents, "<Contents><Key>%s</Key><Size>7</Size></Contents>", key)
			}
		}
		_, _ = fmt.Fprintf(w, "<ListBucketResult>%s</ListBucketResult>", contents.String())
	}))
	t.Cleanup(server.Close)
	file := filepath.Join(t.TempDir(), "store.yaml")
	config := fmt.Sprintf("type: S3\nprefix: team\nconfig:\n  bucket: weir\n  endpoint: %s\n  region: us-east-1\n"+
		"  access_key: test\n  secret_key: test\n  insecure: true\n", server.Listener.Addr())
	require.NoError(t, os.WriteFile(file, []byte(config), 0o600))
	return file
}

func TestFsckListsTheWALsOfStoresThatTreatKeysAsPaths(t *testing.T) {
	h, err := oshost.New(oshost.Config{Data: t.TempDir(), Log: slog.DiscardHandler})
	require.NoError(t, err)
	defer h.Close(nil)
	inPathOrder := []string{"team/wal/a/1", "team/wal-stores/b/marker"}
	var c serverConfig
	c.ObjStore = serveListing(t, inPathOrder...)
	c.walStore.file = serveListing(t, inPathOrder...)
	c.walStore.previous = serveListing(t, inPathOrder...)
	c.zonal.file = filepath.Join(t.TempDir(), "zonal.yaml")
	zonal := fmt.Sprintf("stores: [{zone: a, config: %q}, {zone: b, config: %q}]",
		serveListing(t, inPathOrder...), serveListing(t, inPathOrder...))
	require.NoError(t, os.WriteFile(c.zonal.file, []byte(zonal), 0o600))

	var o fsck.Options
	data, err := c.openBucket(h, &o)
	require.NoError(t, err)
	require.Len(t, o.WALBuckets, 2)
	require.Len(t, o.ZonalBuckets, 2)
	for _, bucket := range append(o.WALBuckets, o.ZonalBuckets...) {
		objects, err := bucket.List()
		require.NoError(t, err)
		require.Equal(t, []fsck.Object{{Key: "wal/a/1", Size: 7}}, objects)
	}
	_, err = data.List()
	require.ErrorContains(t, err, "keep other objects out of weir's prefix", "a data store is listed as a whole")
}
