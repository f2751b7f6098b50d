//go:build integration

package s3store_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/s3store"
	"github.com/weirmq/weir/objectstore/storetest"
)

// server is a versitygw process over a temporary directory. It can be killed and started again on its port.
type server struct {
	launch.Gateway
	t *testing.T
}

func startServer(t *testing.T) *server {
	s := &server{launch.Gateway{Dir: t.TempDir()}, t}
	s.start()
	t.Cleanup(func() { s.Kill() })
	return s
}

func (s *server) start() { require.NoError(s.t, s.Start(s.t.Context())) }

// config makes bucket and returns the settings to use it.
func (s *server) config(bucket string) objectstore.S3Config {
	s.t.Helper()
	c, err := minio.New(s.Addr, &minio.Options{Creds: credentials.NewStaticV4(launch.AccessKey, launch.SecretKey, "")})
	require.NoError(s.t, err)
	require.NoError(s.t, c.MakeBucket(s.t.Context(), bucket, minio.MakeBucketOptions{}))
	return objectstore.S3Config{
		Bucket: bucket, Endpoint: s.Addr, AccessKey: launch.AccessKey, SecretKey: launch.SecretKey, Insecure: true,
	}
}

func open(t *testing.T, cfg objectstore.S3Config) *s3store.Store {
	t.Helper()
	s, err := s3store.New(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

// TestConformsOnARealServer runs the suite behind retries: versitygw makes and removes a directory for each
// part of a key, and answers a put that meets a removal under way with 409.
func TestConformsOnARealServer(t *testing.T) {
	t.Parallel()
	srv := startServer(t)
	patience := objectstore.Policy{First: time.Millisecond, Max: 20 * time.Millisecond, Total: time.Minute}
	for i, prefix := range []string{"", "a/prefix"} {
		t.Run("prefix "+prefix, func(t *testing.T) {
			t.Parallel()
			n := 0
			storetest.Run(t, func(t *testing.T, task storetest.Task) {
				n++
				h := newHost(t)
				s, err := objectstore.WithPrefix(open(t, srv.config(fmt.Sprintf("bucket-%d-%d", i, n))), prefix)
				require.NoError(t, err)
				require.NoError(t, task(h.Root(), h, objectstore.WithRetry(h, s, patience)))
			})
		})
	}
}

// TestAnInterruptedPutLeavesNothing dies in the middle of a body of every way of sending.
func TestAnInterruptedPutLeavesNothing(t *testing.T) {
	t.Parallel()
	srv := startServer(t)
	h, s := newHost(t), open(t, srv.config("bucket"))
	for _, n := range []int64{1, 1000, 1 << 20, 9 << 20} {
		require.Error(t, s.Put(h.Root(), "k", shortBody{n}))
		require.Error(t, s.PutIfAbsent(h.Root(), "k", shortBody{n}))
		_, err := s.Head(h.Root(), "k")
		require.ErrorIs(t, err, objectstore.ErrNotFound, n)
	}
}

// shortBody has one byte less than it claims.
type shortBody struct{ size int64 }

func (b shortBody) Size() int64                { return b.size }
func (b shortBody) Open(*host.Scope) io.Reader { return bytes.NewReader(make([]byte, b.size-1)) }

func TestWrongSettingsAreTerminalAndNamed(t *testing.T) {
	t.Parallel()
	srv := startServer(t)
	good := srv.config("bucket")
	h := newHost(t)
	for name, change := range map[string]func(*objectstore.S3Config){
		"create the bucket": func(c *objectstore.S3Config) { c.Bucket = "another" },
		"secret_key":        func(c *objectstore.S3Config) { c.SecretKey = "wrong" },
		"access_key":        func(c *objectstore.S3Config) { c.AccessKey = "nobody" },
		"insecure: true":    func(c *objectstore.S3Config) { c.Insecure = false },
	} {
		cfg := good
		change(&cfg)
		s := open(t, cfg)
		err := objectstore.Probe(h.Root(), h, objectstore.WithRetry(h, s, objectstore.Policy{}))
		t.Log(err)
		require.ErrorIs(t, err, objectstore.ErrTerminal, name)
		require.ErrorContains(t, err, name)
		require.ErrorContains(t, err, cfg.Bucket)
		require.ErrorContains(t, err, cfg.Endpoint)
		require.NotContains(t, err.Error(), "\n")
	}
}

// TestRetriesRideThroughKilledServers writes, reads and deletes while the server is killed and started over
// and over. Whatever was acknowledged must be there, and a put-if-absent must not report its own object as
// another's without saying that it may be.
func TestRetriesRideThroughKilledServers(t *testing.T) {
	t.Parallel()
	srv := startServer(t)
	h := newHost(t)
	sc := h.Root()
	s := objectstore.WithRetry(h, open(t, srv.config("bucket")), objectstore.Policy{
		First: 5 * time.Millisecond, Max: 100 * time.Millisecond, Total: time.Minute,
	})
	g := host.NewGroup(h, sc)
	for i := range 4 {
		g.Go("test.writer", func(sc *host.Scope) error {
			return writeThrough(sc, s, i, h.Now().Add(4*time.Second), h)
		})
	}
	for range 8 {
		require.NoError(t, h.Sleep(sc, 300*time.Millisecond))
		srv.Kill()
		require.NoError(t, h.Sleep(sc, 50*time.Millisecond))
		srv.start()
	}
	require.NoError(t, g.Wait())
}

func writeThrough(sc *host.Scope, s objectstore.Store, i int, until host.Time, h host.Host) error {
	unknown, n := 0, 0
	for ; h.Now() < until || n < 20; n++ {
		key := fmt.Sprintf("%02x/cluster/%d/1/%016d", n%16, i, n)
		content := bytes.Repeat([]byte{byte(n), byte(i)}, 1+n*1009%300_000)
		err := s.PutIfAbsent(sc, key, objectstore.BytesBody(content))
		if errors.Is(err, objectstore.ErrExistsUnknown) {
			unknown++
		} else if err != nil {
			return err
		}
		got := make([]byte, len(content))
		if err := s.GetRange(sc, key, 0, got); err != nil {
			return err
		}
		if !bytes.Equal(got, content) {
			return fmt.Errorf("%s holds other bytes than were put", key)
		}
		if n%3 == 0 {
			if err := s.Delete(sc, key); err != nil {
				return err
			}
			if _, err := s.Head(sc, key); !errors.Is(err, objectstore.ErrNotFound) {
				return fmt.Errorf("head %s after delete: %w", key, err)
			}
		}
	}
	return nil
}

func TestAFrozenServerDoesNotHangACall(t *testing.T) {
	srv := startServer(t)
	h := newHost(t)
	cfg := srv.config("bucket")
	cfg.HTTP.ResponseHeaderTimeout = 300 * time.Millisecond
	s := open(t, cfg)
	body := objectstore.BytesBody(make([]byte, 8<<20)) // more than the kernel buffers
	require.NoError(t, s.Put(h.Root(), "a", body))
	require.NoError(t, srv.Signal(syscall.SIGSTOP))
	start := h.Now()
	err := s.Put(h.Root(), "a", body)
	require.Error(t, err)
	require.False(t, objectstore.Definite(err), err)
	require.Error(t, s.GetRange(h.Root(), "a", 0, make([]byte, 10)))
	require.Less(t, h.Now().Sub(start), 10*time.Second)
	require.NoError(t, srv.Signal(syscall.SIGCONT))
	require.NoError(t, objectstore.WithRetry(h, s, objectstore.Policy{}).Put(h.Root(), "a", body))
}
