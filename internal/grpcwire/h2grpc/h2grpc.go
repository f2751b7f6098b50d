package h2grpc

import (
	"context"
	"io"
	"log"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/grpcwire"
	"github.com/weirmq/weir/internal/host"
)

const (
	// headerBytesMax holds the headers of a call. A signed one has about 600 bytes.
	headerBytesMax = 8 << 10
	// The windows bound what a client has sent and no call has read. One call that waits for memory fills only a part.
	connWindow, callWindow = 1 << 20, 128 << 10
	frameBytesMax          = 16 << 10
	// A silent client is pinged after pingAfter, and has pingTimeout to respond.
	pingAfter, pingTimeout = 30 * time.Second, 20 * time.Second
	// timeoutMax keeps a deadline far from an overflow.
	timeoutMax = 10 * 365 * 24 * time.Hour
)

// Transport implements grpcwire.Transport.
type Transport struct{}

// Serve implements grpcwire.Transport.
func (Transport) Serve(h host.Host, c *grpcwire.Conn) error {
	listener, err := open(h, c)
	if err != nil {
		return err
	}
	server := &http.Server{
		Handler: handler{h, c}, Protocols: &http.Protocols{}, IdleTimeout: c.Idle, MaxHeaderBytes: headerBytesMax,
		ErrorLog: log.New(io.Discard, "", 0), // anyone on the network could fill the log
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: c.Calls, MaxReadFrameSize: frameBytesMax, SendPingTimeout: pingAfter,
			PingTimeout: pingTimeout, MaxReceiveBufferPerConnection: connWindow, MaxReceiveBufferPerStream: callWindow,
		},
	}
	server.Protocols.SetUnencryptedHTTP2(true) // any TLS is below the connection
	stop := context.AfterFunc(c.Accepting, func() { _ = server.Shutdown(c.Scope) })
	defer stop()
	_ = server.Serve(listener) // it always fails in the end
	if listener.accepted {
		<-listener.conn.closed
	}
	return nil
}

type handler struct {
	h    host.Host
	conn *grpcwire.Conn
}

func (s handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost || !strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
		http.Error(w, "this port serves gRPC", http.StatusUnsupportedMediaType)
		return
	}
	var until host.Time
	if timeout, ok := parseTimeout(r.Header.Get("Grpc-Timeout")); ok {
		until = s.h.Now().Add(timeout)
	}
	sc, cancel := s.conn.Scope.Child(until)
	defer cancel()
	defer context.AfterFunc(r.Context(), cancel)()
	header := w.Header()
	header["Content-Type"], header["Date"], header["Content-Length"] = []string{"application/grpc"}, nil, nil
	// In a task of the host, because net/http would recover from a panic and leave the broker's locks held.
	done := make(chan grpcwire.Status, 1)
	call := &stream{s.conn, w, r, false}
	s.h.Go(sc, "grpc.call", func(sc *host.Scope) { done <- s.conn.Handle(sc, call) })
	status := <-done
	prefix := http.TrailerPrefix
	if !call.responded { // the headers are also the trailers
		prefix = ""
	}
	header[prefix+"Grpc-Status"] = []string{strconv.Itoa(status.Code)}
	if status.Message != "" {
		header[prefix+"Grpc-Message"] = []string{url.PathEscape(status.Message)}
	}
}

// parseTimeout parses up to eight digits and a unit.
func parseTimeout(text string) (time.Duration, bool) {
	if len(text) < 2 || len(text) > 9 {
		return 0, false
	}
	n, err := strconv.ParseUint(text[:len(text)-1], 10, 32)
	i := strings.IndexByte("numSMH", text[len(text)-1])
	if err != nil || i < 0 {
		return 0, false
	}
	unit := [...]time.Duration{1, time.Microsecond, time.Millisecond, time.Second, time.Minute, time.Hour}[i]
	return min(time.Duration(n), timeoutMax/unit) * unit, true
}

// stream implements grpcwire.Stream.
type stream struct {
	conn      *grpcwire.Conn
	w         http.ResponseWriter
	r         *http.Request
	responded bool
}

func (s *stream) Method() string { return s.r.URL.Path }

func (s *stream) Header(name string) string { return s.r.Header.Get(name) }

func (s *stream) Read(p []byte, timeout time.Duration) error {
	interrupt := func() { _ = s.r.Body.Close() }
	if timeout == 0 {
		defer context.AfterFunc(s.conn.Accepting, interrupt)()
	} else {
		defer time.AfterFunc(timeout, interrupt).Stop()
	}
	_, err := io.ReadFull(s.r.Body, p)
	return err
}

func (s *stream) Write(p []byte, timeout time.Duration) error {
	defer time.AfterFunc(timeout, func() { _ = s.conn.Close() }).Stop()
	s.responded = true
	if _, err := s.w.Write(p); err != nil {
		return err
	}
	return http.NewResponseController(s.w).Flush()
}
