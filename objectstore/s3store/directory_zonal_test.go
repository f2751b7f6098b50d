package s3store_test

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/s3store"
	"github.com/weirmq/weir/objectstore/storefile"
)

// listAll pages through a listing as the callers of a store do.
func listAll(t *testing.T, s objectstore.Store, prefix, after string, limit int) (keys []string) {
	t.Helper()
	for {
		page, err := objectstore.List(nil, s, prefix, after, limit)
		require.NoError(t, err)
		for _, info := range page {
			keys = append(keys, info.Key)
			after = info.Key
		}
		if len(page) < limit {
			return keys
		}
	}
}

func TestListingFullWALsTakesFewRequests(t *testing.T) {
	const perWAL = 1024
	s, m := onDirectoryBucket(t)
	m.pageSize = 1000
	var keys []string
	for _, wal := range []string{"a", "b", "c"} {
		for i := range perWAL {
			key := fmt.Sprintf("wal/%s/%04d", wal, i)
			keys = append(keys, key)
			m.objects[key] = []byte{1}
		}
	}
	m.objects["wal/empty/"] = []byte{} // a directory is no object
	for _, c := range []struct {
		name, prefix, after string
		limit, requests     int
		want                []string
	}{
		{"one WAL", "wal/b/", "", 1000, 4, keys[perWAL : 2*perWAL]},
		{"the rest of a WAL", "wal/b/", "wal/b/0099", 1000, 2, keys[perWAL+100 : 2*perWAL]},
		{"a prefix within a name", "wal/b/10", "", 1000, 2, keys[perWAL+1000 : 2*perWAL]},
		{"a WAL without objects", "wal/d/", "", 1, 1, nil},
		{"the whole store", "", "", 5000, 4, keys},
		{"the rest of the store", "", "wal/b/9", 5000, 4, keys[2*perWAL:]},
	} {
		t.Run(c.name, func(t *testing.T) {
			m.change(func() { m.listed = 0 })
			require.Equal(t, c.want, listAll(t, s, c.prefix, c.after, c.limit))
			m.change(func() { require.Equal(t, c.requests, m.listed) })
		})
	}
}

// A transient failure says nothing about the key, so it must not look like an object that exists or is missing.
func TestTransientFailuresOfADirectoryBucketAreNoAnswer(t *testing.T) {
	for _, c := range []struct {
		name, code  string
		status      int
		hasSession  bool
		isCollision bool
	}{
		{"a concurrent write", "ConditionalRequestConflict", http.StatusConflict, true, true},
		{"throttling", "SlowDown", http.StatusServiceUnavailable, true, false},
		{"an inactive bucket", "ServiceUnavailable", http.StatusServiceUnavailable, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, m := onDirectoryBucket(t)
			if c.hasSession {
				require.NoError(t, putOne(s))
			}
			m.change(func() {
				m.failStatus = c.status
				m.failCode = c.code
			})
			put := func() error { return s.PutIfAbsent(nil, "wal/a/0", objectstore.BytesBody([]byte("x"))) }
			err := put()
			require.ErrorContains(t, err, c.code)
			require.False(t, objectstore.Definite(err), "%v", err)
			require.Equal(t, c.isCollision, errors.Is(err, objectstore.ErrConcurrentPut))

			s3store.MakeRenewalDue(s)
			require.NoError(t, put())
			require.ErrorIs(t, put(), objectstore.ErrExists)
		})
	}
}

func TestDirectoryBucketWorksThroughAURL(t *testing.T) {
	m, endpoint := startDirectoryMock(t)
	missing := filepath.Join(t.TempDir(), "missing")
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": mockKey, "AWS_SECRET_ACCESS_KEY": mockSecret, "AWS_SESSION_TOKEN": "", "AWS_PROFILE": "",
		"AWS_CONFIG_FILE": missing, "AWS_SHARED_CREDENTIALS_FILE": missing, "AWS_EC2_METADATA_DISABLED": "true",
	} {
		t.Setenv(name, value)
	}
	url := "s3://" + mockBucket + "/prefix?region=" + mockRegion + "&endpoint=http://" + endpoint
	file, err := storefile.ParseURL(url, func(string) string { return "" })
	require.NoError(t, err)
	bucket, err := s3store.New(file.S3)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, bucket.Close()) })
	s, err := objectstore.WithPrefix(bucket, file.Prefix)
	require.NoError(t, err)
	m.change(func() { m.objects["prefix2/wal/a/0"] = []byte{1} })

	h := newHost(t)
	require.NoError(t, objectstore.Probe(h.Root(), h, s))
	keys := []string{"marker", "wal/a/0", "wal/a/1", "wal/b/0"}
	for _, key := range keys {
		require.NoError(t, s.PutIfAbsent(nil, key, objectstore.BytesBody([]byte(key))))
	}
	require.Equal(t, keys, listAll(t, s, "", "", 3))
	require.Equal(t, keys[2:3], listAll(t, s, "wal/a/", "wal/a/0", 3))

	deleted, err := objectstore.DeleteBatch(nil, s, keys[1:])
	require.NoError(t, err)
	require.Equal(t, []bool{true, true, true}, deleted)
	m.change(func() {
		require.Equal(t, []string{"prefix/marker", "prefix2/wal/a/0"}, slices.Sorted(maps.Keys(m.objects)))
	})
}
