package localcluster

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"
	"sync/atomic"
	"time"
)

// Mood is how an S3 store answers: each field is a part of all requests, from 0 to 1, and together they are at most 1.
// The rest is answered as it should be.
type Mood struct {
	Throttled float64 // 503 SlowDown with Retry-After, and no effect
	Failing   float64 // 500 InternalError, and no effect
	Silent    float64 // it takes effect, and the connection breaks instead of an answer
}

// Front stands before an S3 server and answers some requests in its place. Its methods may be called from any
// goroutine.
type Front struct {
	listener net.Listener
	server   *http.Server
	busy     sync.WaitGroup
	mood     atomic.Pointer[Mood]
	spoiled  atomic.Int64
}

// NewFront opens a front for the server at address to. It is in the best of moods.
func NewFront(to string) (*Front, error) {
	l, err := net.Listen("tcp", loopback+":0")
	if err != nil {
		return nil, fmt.Errorf("start the object store proxy: %w", err)
	}
	f := &Front{listener: l}
	f.SetMood(Mood{})
	behind := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: to})
			r.Out.Host = r.In.Host // it is signed
		},
		Transport: &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 64},
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) {
			panic(http.ErrAbortHandler) // as without a front: the server is gone, and so is the connection
		},
	}
	f.server = &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: http.HandlerFunc(
		func(w http.ResponseWriter, r *http.Request) { f.answer(w, r, behind) })}
	f.busy.Go(func() { _ = f.server.Serve(l) }) // it ends with Close
	return f, nil
}

// Addr is where nodes reach the store through the front.
func (f *Front) Addr() string { return f.listener.Addr().String() }

// SetMood changes how it answers from the next request on.
func (f *Front) SetMood(m Mood) { f.mood.Store(&m) }

// Spoiled is how many requests were not answered as they should be.
func (f *Front) Spoiled() int64 { return f.spoiled.Load() }

// Close ends it and every connection.
func (f *Front) Close() {
	_ = f.server.Close() // nobody is waited for
	f.busy.Wait()
}

func (f *Front) answer(w http.ResponseWriter, r *http.Request, behind http.Handler) {
	m, draw := *f.mood.Load(), rand.Float64()
	switch {
	case draw < m.Throttled:
		w.Header().Set("Retry-After", "1")
		f.refuse(w, http.StatusServiceUnavailable, "SlowDown")
	case draw < m.Throttled+m.Failing:
		f.refuse(w, http.StatusInternalServerError, "InternalError")
	case draw < m.Throttled+m.Failing+m.Silent:
		f.spoiled.Add(1)
		behind.ServeHTTP(&nobody{header: http.Header{}}, r.WithContext(context.WithoutCancel(r.Context())))
		panic(http.ErrAbortHandler)
	default:
		behind.ServeHTTP(w, r)
	}
}

func (f *Front) refuse(w http.ResponseWriter, status int, code string) {
	f.spoiled.Add(1)
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, "<Error><Code>"+code+"</Code><Message>not now</Message></Error>") // who asked has left
}

// nobody gets the answer that is lost.
type nobody struct{ header http.Header }

func (n *nobody) Header() http.Header         { return n.header }
func (n *nobody) Write(p []byte) (int, error) { return len(p), nil }
func (n *nobody) WriteHeader(int)             {}
