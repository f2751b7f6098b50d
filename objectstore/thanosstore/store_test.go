package thanosstore

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
	"github.com/weirmq/weir/objectstore/storetest"
)

func newHost(t *testing.T) *oshost.Host {
	h, err := oshost.New(oshost.Config{Data: t.TempDir(), Log: slog.DiscardHandler})
	require.NoError(t, err)
	t.Cleanup(func() { h.Close(nil) })
	return h
}

func serve(t *testing.T, handler http.HandlerFunc) string {
	srv := httptest.NewServer(handler)
	t.Cleanup(srv.Close)
	return srv.URL
}

// openTemplate fills in a template from the Thanos README and opens it.
func openTemplate(t *testing.T, name string, settings map[string]string) *Store {
	raw, err := os.ReadFile("../storefile/testdata/" + name + ".yaml")
	require.NoError(t, err)
	text := string(raw)
	for key, value := range settings {
		blank := " " + key + `: ""`
		require.Contains(t, text, blank)
		text = strings.Replace(text, blank, fmt.Sprintf(" %s: %q", key, value), 1)
	}
	file, err := storefile.Parse([]byte(text))
	require.NoError(t, err)
	s, err := Open(file)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

var testKey = sync.OnceValues(func() (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, 1024) })

// gcsAt points storage, token and metadata requests at loopback servers.
func gcsAt(t *testing.T, url string) *Store {
	tokens := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/token" {
			t.Errorf("unexpected metadata request %s", r.URL)
		}
		respond(w, http.StatusOK, `{"access_token":"token","token_type":"Bearer","expires_in":3600}`)
	})
	t.Setenv("STORAGE_EMULATOR_HOST", url)
	t.Setenv("GCE_METADATA_HOST", strings.TrimPrefix(tokens, "http://"))
	key, err := testKey()
	require.NoError(t, err)
	account := fmt.Sprintf(`{"type":"service_account","client_email":"a@test","token_uri":%q,"private_key":%q}`,
		tokens+"/token", pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))
	return openTemplate(t, "gcs", map[string]string{"bucket": "bucket", "service_account": account})
}

func ossAt(t *testing.T, url string) *Store {
	return openTemplate(t, "aliyunoss",
		map[string]string{"bucket": "bucket", "endpoint": url, "access_key_id": "a", "access_key_secret": "s"})
}

func azureAt(t *testing.T, url string) *Store {
	return azureWith(t, "bucket", "BlobEndpoint="+url+"/weir;SharedAccessSignature=sv=2024-11-04&sig=SECRET")
}

func azureWith(t *testing.T, container, connection string) *Store {
	return openTemplate(t, "azure",
		map[string]string{"storage_account": "weir", "container": container, "storage_connection_string": connection})
}

var services = []struct {
	name string
	open func(t *testing.T, url string) *Store
	mock func(*mockBucket) http.HandlerFunc
}{
	{"gcs", gcsAt, func(m *mockBucket) http.HandlerFunc { return m.serveGCS }},
	{"oss", ossAt, func(m *mockBucket) http.HandlerFunc { return m.serveOSS }},
	{"azure", azureAt, func(m *mockBucket) http.HandlerFunc { return m.serveAzureList }},
}

// cutBody fails halfway with the error of a broken connection.
type cutBody struct{}

func (cutBody) Size() int64 { return 8 }
func (cutBody) Open(*host.Scope) io.Reader {
	return io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF))
}

// conforms runs the conformance suite without retries, each case on a new store.
func conforms(t *testing.T, open func(*testing.T) *Store) {
	storetest.Run(t, func(t *testing.T, task storetest.Task) {
		h := newHost(t)
		require.NoError(t, task(h.Root(), h, open(t)))
	})
	s := open(t)
	require.ErrorIs(t, s.PutIfAbsent(nil, "k", cutBody{}), io.ErrUnexpectedEOF)
	_, err := s.Head(nil, "k")
	require.ErrorIs(t, err, objectstore.ErrNotFound)
}

func TestGCSConformsOnAMock(t *testing.T) {
	conforms(t, func(t *testing.T) *Store { return gcsAt(t, serve(t, newMockBucket().serveGCS)) })
}

func TestOSSConformsOnAMock(t *testing.T) {
	conforms(t, func(t *testing.T) *Store { return ossAt(t, serve(t, newMockBucket().serveOSS)) })
}

func TestPagedListingIsLinearAndSeesNewKeys(t *testing.T) {
	const keys, limit = 7000, 700
	for _, service := range services {
		m := newMockBucket()
		for i := range keys {
			m.put(fmt.Sprintf("%05d", i), nil, false)
		}
		s := service.open(t, serve(t, service.mock(m)))
		seen, after := 0, ""
		for more := true; more; {
			m.put(after+"+", nil, false) // between the previous page and the next
			page, err := objectstore.List(nil, s, "", after, limit)
			require.NoError(t, err)
			require.Equal(t, after+"+", page[0].Key, service.name)
			seen, after, more = seen+len(page)-1, page[len(page)-1].Key, len(page) == limit
		}
		require.Equal(t, keys, seen, service.name)
		require.Less(t, m.listed, 3*keys, service.name)
	}
}

// operations are all calls of a Store.
var operations = []func(*host.Scope, *Store) error{
	func(sc *host.Scope, s *Store) error {
		return s.PutIfAbsent(sc, "k", objectstore.BytesBody([]byte("x")))
	},
	func(sc *host.Scope, s *Store) error { _, err := objectstore.List(sc, s, "", "", 1); return err },
	func(sc *host.Scope, s *Store) error { return s.GetRange(sc, "k", 0, make([]byte, 1)) },
	func(sc *host.Scope, s *Store) error { _, err := s.Head(sc, "k"); return err },
	func(sc *host.Scope, s *Store) error { return s.Delete(sc, "k") },
}

func TestFailuresAreClassifiedAndNotRetried(t *testing.T) {
	for _, service := range services {
		for _, status := range []int{http.StatusForbidden, http.StatusTooManyRequests, http.StatusServiceUnavailable} {
			var requests atomic.Int32
			s := service.open(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
				requests.Add(1)
				_, _ = io.Copy(io.Discard, r.Body)
				respond(w, status, "<Error>\n<Code>No</Code></Error>")
			}))
			for _, operation := range operations {
				err := operation(nil, s)
				require.ErrorContains(t, err, fmt.Sprint("status ", status))
				require.NotContains(t, err.Error(), "\n")
				require.Equal(t, status == http.StatusForbidden, objectstore.Definite(err), err)
				require.EqualValues(t, 1, requests.Swap(0), err)
			}
		}
	}
}

func TestAMissingBucketIsTerminal(t *testing.T) {
	for _, service := range services {
		s := service.open(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			respond(w, http.StatusNotFound, "%s", map[string]string{
				"gcs":   `{"error":{"code":404,"message":"The specified bucket does not exist."}}`,
				"oss":   "<Error><Code>NoSuchBucket</Code></Error>",
				"azure": "<Error><Code>ContainerNotFound</Code></Error>",
			}[service.name])
		}))
		for _, operation := range operations[:2] {
			err := operation(nil, s)
			require.ErrorIs(t, err, objectstore.ErrTerminal)
			require.ErrorContains(t, err, "create it")
		}
	}
}

func TestAnyNotFoundOfAGCSListingMeansAMissingBucket(t *testing.T) {
	s := gcsAt(t, serve(t, http.NotFound))
	_, err := objectstore.List(nil, s, "", "", 1)
	require.ErrorIs(t, err, objectstore.ErrTerminal)
}

func TestCancellationEndsAHangingRequest(t *testing.T) {
	h := newHost(t)
	for _, service := range services {
		for _, operation := range operations {
			sc, cancel := h.Root().Child(0)
			err := operation(sc, service.open(t, serve(t, func(_ http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				cancel()
				<-r.Context().Done()
			})))
			require.ErrorIs(t, err, host.ErrCancelled)
			require.NotRegexp(t, "timeout|SECRET", err.Error())
		}
	}
}
