package s3store

import (
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/confirm"
)

type config = objectstore.S3Config

var hello = objectstore.BytesBody([]byte("hello"))

func tempFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func serveTLS(t *testing.T, handler http.HandlerFunc) *httptest.Server {
	srv := httptest.NewUnstartedServer(handler)
	srv.Config.ErrorLog = log.New(io.Discard, "", 0)
	srv.StartTLS()
	t.Cleanup(srv.Close)
	return srv
}

// openTLS returns a store that trusts a loopback server through ca_file. It dials that server whatever the endpoint.
func openTLS(t *testing.T, change func(*config), handler http.HandlerFunc) *Store {
	srv := serveTLS(t, handler)
	addr := srv.Listener.Addr().String()
	cfg := config{Bucket: "bucket", Endpoint: addr, Region: "us-west-2", AccessKey: "a", SecretKey: "s"}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw})
	cfg.HTTP.TLS = objectstore.TLSConfig{CAFile: tempFile(t, string(ca)), ServerName: "example.com"}
	change(&cfg)
	s, err := New(cfg)
	require.NoError(t, err)
	s.transport.Proxy = nil
	s.transport.DialContext = func(context.Context, string, string) (net.Conn, error) { return net.Dial("tcp", addr) }
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func reject(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(status)
		_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code><Message>no</Message></Error>", code)
	}
}

// requests returns the headers of a put, get, head and list, one "METHOD Name: value" line each.
func requests(t *testing.T, change func(*config)) string {
	var mu sync.Mutex
	var lines []string
	s := openTLS(t, change, func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		lines = append(lines, r.Method+" "+r.Host+r.RequestURI)
		for name := range r.Header {
			lines = append(lines, r.Method+" "+name+": "+r.Header.Get(name))
		}
		reject(http.StatusBadRequest, "Recorded")(w, r)
	})
	_, head := s.Head(nil, "k")
	_, list := objectstore.List(nil, s, "", "after", 1)
	for _, err := range []error{head, list, s.PutIfAbsent(nil, "k", hello), s.GetRange(nil, "k", 0, make([]byte, 1))} {
		require.ErrorContains(t, err, "status 400")
	}
	mu.Lock()
	defer mu.Unlock()
	return strings.Join(lines, "\n")
}

// Some servers store the framing of a chunked body as part of the object.
func TestEveryUploadSendsAPlainBodyWithItsChecksumInAHeader(t *testing.T) {
	type request struct{ checksum, trailer, encoding, body string }
	got := make(chan request, 1)
	s := openTLS(t, func(*config) {}, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		header := r.Header.Get
		got <- request{header("X-Amz-Checksum-Crc32c"), header("X-Amz-Trailer"), header("Content-Encoding"), string(body)}
		reject(http.StatusBadRequest, "Recorded")(w, r)
	})
	known := objectstore.BytesBody([]byte("123456789"))
	for _, body := range []objectstore.Body{known, struct{ objectstore.Body }{known}} {
		require.ErrorContains(t, s.Put(nil, "k", body), "status 400")
		require.Equal(t, request{checksum: "4waSgw==", body: "123456789"}, <-got)
	}
}

// A server that repeats the request's checksum has not shown that it verifies any.
func TestALargeUploadIsReadBackUnlessTheServerHasRejectedAChecksum(t *testing.T) {
	content := make([]byte, 2<<20)
	for name, c := range map[string]struct {
		rejects, repeats bool
		want             string
	}{
		"it verifies":            {true, true, http.MethodHead},
		"it only repeats":        {false, true, http.MethodGet},
		"a proxy drops a header": {true, false, http.MethodGet},
	} {
		reads := make(chan string, 2)
		s := openTLS(t, func(*config) {}, func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodPut {
				reads <- r.Method
				http.ServeContent(w, r, "", time.Unix(1e9, 0), bytes.NewReader(content))
				return
			}
			if r.ContentLength < int64(len(content)) && c.rejects {
				reject(http.StatusBadRequest, "BadDigest")(w, r)
				return
			}
			_, _ = io.Copy(io.Discard, r.Body)
			if c.repeats {
				w.Header().Set("X-Amz-Checksum-Crc32c", r.Header.Get("X-Amz-Checksum-Crc32c"))
			}
		})
		require.Equal(t, c.rejects, errors.Is(s.Put(nil, "k", hello), objectstore.ErrChecksum), name)
		require.NoError(t, confirm.Upload(nil, slog.Default(), s, s, "k", objectstore.BytesBody(content)), name)
		require.Equal(t, c.want, <-reads, name)
		require.Empty(t, reads, "%s: a confirmation is one request", name)
	}
}

func TestSettingsReachTheServer(t *testing.T) {
	const sse, md5 = "X-Amz-Server-Side-Encryption", "PUT Content-Md5: XUFAKrxLKna5cZ2REBfFkg=="
	const aws, dualStack = "s3.us-west-2.amazonaws.com", "s3.dualstack.us-west-2.amazonaws.com"
	for name, c := range map[string]struct {
		change func(*config)
		want   []string
		absent string
	}{
		"defaults": {func(*config) {}, []string{"PUT X-Amz-Checksum-Crc32c: mnG7TA==", "list-type=2"}, "Md5"},
		"MD5":      {func(c *config) { c.SendContentMD5 = true }, []string{md5, "PUT If-None-Match: *"}, "Crc32c"},
		"GCS":      {func(c *config) { c.Endpoint = "storage.googleapis.com" }, []string{md5}, "Crc32c"},
		"OSS":      {func(c *config) { c.Endpoint = "oss-eu-west-1.aliyuncs.com" }, []string{md5}, "Crc32c"},
		"list v1":  {func(c *config) { c.ListVersion = "v1" }, []string{"marker=after"}, "list-type"},
		"sig v2":   {func(c *config) { c.SignatureV2 = true }, []string{md5, "Authorization: AWS a:"}, "AWS4"},
		"IPv4":     {func(c *config) { c.Endpoint, c.DisableDualstack = dualStack, true }, []string{aws}, "dualstack"},
		"AWS":      {func(c *config) { c.Endpoint = aws }, []string{aws}, "dualstack"},
		"IPv6":     {func(c *config) { c.Endpoint = dualStack }, []string{dualStack}, aws},
		"new region": {
			func(c *config) { c.Endpoint, c.Region = "s3.xx-new-1.amazonaws.com", "xx-new-1" },
			[]string{"s3.xx-new-1.amazonaws.com"}, "us-east-1",
		},
		"SSE-S3": {func(c *config) { c.SSE.Type = "SSE-S3" }, []string{"PUT " + sse + ": AES256"}, "GET " + sse},
		"SSE-KMS": {
			func(c *config) { c.SSE = objectstore.SSEConfig{Type: "SSE-KMS", KMSKeyID: "key"} },
			[]string{sse + ": aws:kms", sse + "-Aws-Kms-Key-Id: key"}, sse + "-Context",
		},
		"SSE-C": {
			func(c *config) { c.SSE.Type, c.SSE.KeyFile = "SSE-C", tempFile(t, strings.Repeat("k", 32)) },
			[]string{"PUT " + sse + "-Customer-Key", "GET " + sse + "-Customer-Key", "HEAD " + sse + "-Customer-Key"},
			sse + ":",
		},
		"metadata": {
			func(c *config) { c.UserMetadata = map[string]string{"team": "a", "x-amz-storage-class": "STANDARD_IA"} },
			[]string{"X-Amz-Meta-Team: a", "PUT X-Amz-Storage-Class: STANDARD_IA"}, "GET X-Amz-Meta",
		},
	} {
		t.Run(name, func(t *testing.T) {
			sent := requests(t, c.change)
			for _, want := range c.want {
				require.Contains(t, sent, want)
			}
			require.NotContains(t, sent, c.absent)
		})
	}
}

// isolateAWS hides the machine's AWS settings and disables the SDK's metadata lookup.
func isolateAWS(t *testing.T) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", t.TempDir())
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CONFIG_FILE", tempFile(t, ""))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", tempFile(t, ""))
}

func TestSDKAuthUsesTheProfile(t *testing.T) {
	isolateAWS(t)
	t.Setenv("AWS_PROFILE", "p")
	t.Setenv("AWS_CONFIG_FILE", tempFile(t, "[profile p]\naws_access_key_id = profiled\naws_secret_access_key = s\n"))
	sent := requests(t, func(c *config) { c.AccessKey, c.SecretKey, c.SDKAuth = "", "", true })
	require.Contains(t, sent, "Credential=profiled/")
}

func TestADenialReportsEachCredentialProvider(t *testing.T) {
	isolateAWS(t)
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", tempFile(t, "token"))
	sts := serveTLS(t, func(http.ResponseWriter, *http.Request) { t.Error("insecure_skip_verify applied to STS") })
	s := openTLS(t, func(c *config) {
		c.AccessKey, c.SecretKey, c.STSEndpoint = "", "", sts.URL
		c.HTTP.TLS = objectstore.TLSConfig{InsecureSkipVerify: true}
	}, reject(http.StatusForbidden, "AccessDenied"))
	err := errCredentialsPending
	for errors.Is(err, errCredentialsPending) {
		err = s.Put(nil, "k", hello)
	}
	require.ErrorIs(t, err, objectstore.ErrDenied)
	require.Regexp(t, "environment: no key pair; shared credentials file: .*; IAM role: .*certificate", err.Error())
}

func TestAnExpiredStaticTokenMustBeReplaced(t *testing.T) {
	s := openTLS(t, func(c *config) { c.SessionToken = "t" }, reject(http.StatusBadRequest, "ExpiredToken"))
	err := s.Put(nil, "k", hello)
	require.ErrorIs(t, err, objectstore.ErrDenied)
	require.ErrorContains(t, err, "replace the keys")
}

func TestARejectedConditionIsRecognized(t *testing.T) {
	s := openTLS(t, func(*config) {}, reject(http.StatusNotImplemented, "NotImplemented"))
	require.ErrorIs(t, s.PutIfAbsent(nil, "k", hello), objectstore.ErrUnconditional)
	require.NotErrorIs(t, s.Put(nil, "k", hello), objectstore.ErrUnconditional)
}

func TestDeleteBatchConfirmsOnlyDeletedKeys(t *testing.T) {
	s := openTLS(t, func(*config) {}, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<DeleteResult><Deleted><Key>gone</Key></Deleted>"+
			"<Error><Key>locked</Key><Code>AccessDenied</Code></Error></DeleteResult>")
	})
	deleted, err := s.DeleteBatch(nil, []string{"locked", "gone", "unmentioned"})
	require.NoError(t, err)
	require.Equal(t, []bool{false, true, false}, deleted)
}

func TestConcurrentRequestsReuseConnections(t *testing.T) {
	const concurrent = 64
	var mu sync.Mutex
	conns := map[string]bool{}
	var arrived [2]sync.WaitGroup
	s := openTLS(t, func(*config) {}, func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		conns[r.RemoteAddr] = true
		mu.Unlock()
		round := &arrived[r.URL.Path[len(r.URL.Path)-1]-'0']
		round.Done()
		round.Wait()
		w.WriteHeader(http.StatusNoContent)
	})
	for round := range arrived {
		arrived[round].Add(concurrent)
		var calls sync.WaitGroup
		for range concurrent {
			calls.Go(func() { assert.NoError(t, s.Delete(nil, fmt.Sprint(round))) })
		}
		calls.Wait()
	}
	require.Len(t, conns, concurrent)
}
