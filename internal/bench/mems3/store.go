package mems3

import (
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Store is a running server with one bucket.
type Store struct {
	latency Latency
	server  *httptest.Server
	bucket  bucket
	hangs   atomic.Bool

	mu      sync.Mutex
	counts  Counts
	refuses func(Request) bool
}

// Start starts an empty store on a free loopback port.
func Start(latency Latency) *Store {
	s := newStore(latency)
	s.server.Start()
	return s
}

// StartTLS is Start for a store that speaks HTTPS, with HTTP/1.1 as S3 does. A server reaches it with TLSConfig.
func StartTLS(latency Latency, certificate tls.Certificate) *Store {
	s := newStore(latency)
	s.server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	s.server.StartTLS()
	return s
}

func newStore(latency Latency) *Store {
	s := &Store{latency: latency, bucket: bucket{objects: map[string]*object{}}, counts: Counts{}}
	s.server = httptest.NewUnstartedServer(http.HandlerFunc(s.serve))
	return s
}

// Close ends all connections, and leaves the store's memory to other stores.
func (s *Store) Close() {
	s.server.CloseClientConnections()
	s.server.Close()
	s.bucket.deleteAll()
}

// Addr returns the store's host and port.
func (s *Store) Addr() string { return s.server.Listener.Addr().String() }

// Config returns the --objstore-config file of a server that reaches a Store at addr. It has keys and a region, so that
// the server looks for neither.
func Config(addr string) string { return configBeforeTLS(addr) + "  insecure: true\n" }

// TLSConfig is Config for a Store of StartTLS, whose certificate the authority in caFile has issued.
func TLSConfig(addr, caFile string) string {
	return configBeforeTLS(addr) + fmt.Sprintf("  http_config:\n    tls_config:\n      ca_file: %q\n", caFile)
}

func configBeforeTLS(addr string) string {
	return fmt.Sprintf("type: S3\nconfig:\n  bucket: weir\n  endpoint: %s\n  region: us-east-1\n"+
		"  access_key: unchecked\n  secret_key: unchecked\n", addr)
}

// Counts returns the requests since the start.
func (s *Store) Counts() Counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.counts)
}

// Refuse makes the store respond with 503 SlowDown to the requests that match. nil ends that.
func (s *Store) Refuse(match func(Request) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refuses = match
}

// Hang makes the store leave every further request without a response, like one whose zone is lost. Such requests are
// not counted.
func (s *Store) Hang() { s.hangs.Store(true) }

func (s *Store) count(class Request, added Total) {
	s.mu.Lock()
	defer s.mu.Unlock()
	total := s.counts[class]
	s.counts[class] = Total{total.Requests + added.Requests, total.Bytes + added.Bytes}
}

func (s *Store) isRefused(class Request) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refuses != nil && s.refuses(class)
}

func (s *Store) serve(w http.ResponseWriter, r *http.Request) {
	if s.hangs.Load() {
		_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice that the client has left
		<-r.Context().Done()
		return
	}
	_, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	c := &call{store: s, w: w, r: r, key: key, began: time.Now(), slowdown: s.latency.slowdown(rand.NormFloat64())}
	kind, handle := c.route()
	if handle == nil {
		c.fail(http.StatusNotImplemented, "NotImplemented", "this store serves only the requests that weir sends")
		return
	}
	if kind == List {
		key = r.URL.Query().Get("prefix")
	}
	prefix, _, _ := strings.Cut(key, "/")
	c.class = Request{kind, prefix}
	s.count(c.class, Total{Requests: 1})
	if s.isRefused(c.class) {
		c.pace(0)
		c.fail(http.StatusServiceUnavailable, "SlowDown", "the benchmark refuses this request")
		return
	}
	handle()
}
