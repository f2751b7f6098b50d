package s3store_test

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/s3store"
	"github.com/weirmq/weir/objectstore/storetest"
)

// startDirectoryMock returns a new mock and its endpoint. That is a loopback address, so nothing is resolved.
func startDirectoryMock(t *testing.T) (m *directoryMock, endpoint string) {
	t.Helper()
	m = &directoryMock{
		objects: map[string][]byte{}, sessions: map[string]time.Time{}, hosts: map[string]bool{}, lifetime: 5 * time.Minute,
	}
	srv := httptest.NewServer(m)
	t.Cleanup(srv.Close)
	return m, strings.TrimPrefix(srv.URL, "http://")
}

// onDirectoryBucket returns a store on a new mock.
func onDirectoryBucket(t *testing.T) (*s3store.Store, *directoryMock) {
	t.Helper()
	m, endpoint := startDirectoryMock(t)
	s, err := s3store.New(objectstore.S3Config{
		Bucket: mockBucket, Endpoint: endpoint, Region: mockRegion, AccessKey: mockKey, SecretKey: mockSecret, Insecure: true,
	})
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, s.Close())
		m.change(func() { delete(m.hosts, endpoint) })
		require.Empty(t, m.hosts)
	})
	return s, m
}

func TestDirectoryBucketConforms(t *testing.T) {
	storetest.Run(t, func(t *testing.T, task storetest.Task) {
		s, m := onDirectoryBucket(t)
		h := newHost(t)
		require.NoError(t, task(h.Root(), h, s))
		require.LessOrEqual(t, m.sessionsCreated(), 1)
	})
}

func TestDirectoryBucketIsPagedInKeyOrder(t *testing.T) {
	s, m := onDirectoryBucket(t)
	var want []string
	for i := range 50 {
		want = append(want, fmt.Sprintf("wal/a/%04d", i))
		m.objects[want[i]], m.objects[fmt.Sprintf("wal/ab/%04d", i)] = []byte{1}, []byte{1}
	}
	var got []string
	for after := want[9]; ; after = got[len(got)-1] {
		page, err := objectstore.List(nil, s, "wal/a/00", after, 15)
		require.NoError(t, err)
		for _, info := range page {
			got = append(got, info.Key)
		}
		if len(page) < 15 {
			break
		}
	}
	require.Equal(t, want[10:], got)

	deleted, err := s.DeleteBatch(nil, want)
	require.NoError(t, err)
	require.NotContains(t, deleted, false)
	require.Len(t, m.objects, 50)
}

func putOne(s *s3store.Store) error { return s.Put(nil, "k", objectstore.BytesBody([]byte("x"))) }

func TestSessionIsRenewedWithoutDelayingRequests(t *testing.T) {
	s, m := onDirectoryBucket(t)
	m.skew = -10 * time.Minute // by the local clock, every session has expired when it arrives
	require.NoError(t, putOne(s))
	hold := make(chan struct{})
	m.change(func() { m.hold = hold })
	s3store.MakeRenewalDue(s)
	for range 3 {
		require.NoError(t, putOne(s))
	}
	close(hold)
	require.Eventually(t, func() bool { return m.sessionsCreated() == 2 }, time.Minute, time.Millisecond)
}

func TestRejectedSessionIsReplaced(t *testing.T) {
	s, m := onDirectoryBucket(t)
	head := func(s *s3store.Store) error { _, err := s.Head(nil, "k"); return err }
	require.NoError(t, putOne(s))
	for i, call := range []func(*s3store.Store) error{putOne, head} {
		m.change(func() { clear(m.sessions) })
		err := call(s)
		require.Error(t, err)
		require.False(t, objectstore.Definite(err), "%v", err)
		require.NoError(t, call(s))
		require.Equal(t, i+2, m.sessionsCreated())
	}
}

func TestDeniedSessionNamesThePermission(t *testing.T) {
	s, m := onDirectoryBucket(t)
	m.denied = true
	for range 3 {
		err := putOne(s)
		require.ErrorIs(t, err, objectstore.ErrDenied)
		require.ErrorContains(t, err, "s3express:CreateSession")
	}
	_, err := s.Head(nil, "k")
	require.ErrorIs(t, err, objectstore.ErrDenied, "and not a missing key")
	m.change(func() { m.denied = false })
	s3store.MakeRenewalDue(s)
	require.NoError(t, putOne(s))
}

func TestDirectoryBucketIsAddressedAtItsZonalEndpoint(t *testing.T) {
	url, err := s3store.FirstURL(objectstore.S3Config{
		Bucket: mockBucket, Endpoint: "s3express-use1-az4.us-east-1.amazonaws.com", Region: mockRegion,
		AccessKey: mockKey, SecretKey: mockSecret,
	})
	require.Error(t, err)
	require.Equal(t, "https://weir--use1-az4--x-s3.s3express-use1-az4.us-east-1.amazonaws.com/?session=", url)
}
