package main

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/harness/launch"
)

const (
	firstByte   = 30 * time.Millisecond
	requestRate = 80e6 // bytes per second, in either direction

	proxyBuffer = 256 << 10
)

// delayedStore is versitygw on loopback behind a proxy that delays, throttles and counts requests.
type delayedStore struct {
	gateway *launch.Gateway
	proxy   *httptest.Server
	config  string // file for --objstore-config

	gets, puts, walPuts, putBytes atomic.Int64
}

func startDelayedStore(dir string) (*delayedStore, error) {
	gateway := &launch.Gateway{Dir: filepath.Join(dir, "s3")}
	if err := gateway.Start(context.Background()); err != nil {
		return nil, err
	}
	s := &delayedStore{gateway: gateway, config: filepath.Join(dir, "objstore.yaml")}
	s.proxy = httptest.NewServer(s.handler())
	text := []byte(launch.GatewayConfig(s.proxy.Listener.Addr().String()))
	if err := os.WriteFile(s.config, text, 0o600); err != nil {
		s.stop()
		return nil, err
	}
	return s, nil
}

func (s *delayedStore) stop() {
	s.gateway.Kill()
	s.proxy.Close()
}

func (s *delayedStore) handler() http.Handler {
	return &httputil.ReverseProxy{
		Transport:  &http.Transport{MaxIdleConnsPerHost: 256, DisableCompression: true},
		BufferPool: &bufferPool{},
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", s.gateway.Addr // the Host header is signed and stays
			switch r.In.Method {
			case http.MethodGet:
				s.gets.Add(1)
			case http.MethodPut:
				s.puts.Add(1)
				if strings.Contains(r.In.URL.Path, "/wal/") {
					s.walPuts.Add(1)
				}
			}
			time.Sleep(firstByte)
			if r.Out.Body != nil {
				r.Out.Body = &throttled{r.Out.Body, newPacer(requestRate), &s.putBytes}
			}
		},
		ModifyResponse: func(r *http.Response) error {
			r.Body = &throttled{r.Body, newPacer(requestRate), new(atomic.Int64)}
			return nil
		},
		// weir cancels hedged requests, and logs the failures that matter itself.
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}
}

type bufferPool struct{ pool sync.Pool }

func (p *bufferPool) Get() []byte {
	if b, ok := p.pool.Get().(*[proxyBuffer]byte); ok {
		return b[:]
	}
	return make([]byte, proxyBuffer)
}

func (p *bufferPool) Put(b []byte) { p.pool.Put((*[proxyBuffer]byte)(b)) }

// pacer holds a flow to an average rate since its start.
type pacer struct {
	rate float64
	due  time.Time
}

func newPacer(bytesPerSecond float64) *pacer { return &pacer{bytesPerSecond, time.Now()} }

func (p *pacer) pass(bytes int) {
	p.due = p.due.Add(time.Duration(float64(bytes) / p.rate * float64(time.Second)))
	if wait := time.Until(p.due); wait >= time.Millisecond {
		time.Sleep(wait)
	}
}

// throttled is a body that is read at a pacer's rate and counted.
type throttled struct {
	io.ReadCloser
	pacer *pacer
	bytes *atomic.Int64
}

func (t *throttled) Read(p []byte) (int, error) {
	n, err := t.ReadCloser.Read(p)
	t.bytes.Add(int64(n))
	t.pacer.pass(n)
	return n, err
}
