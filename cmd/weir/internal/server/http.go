package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"os"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/host/oshost"
)

// httpSide serves /readyz, /metrics, /usage and /debug/pprof beside the broker.
type httpSide struct {
	listener net.Listener
	server   *http.Server
	ready    atomic.Bool
	console  string // its URL
}

// startHTTP listens on addr; an empty addr gives a side that does nothing.
func startHTTP(
	addr string, security httpSecuritySettings, prices cost.Prices, log *slog.Logger, current func() *node.Node,
) (*httpSide, error) {
	s := &httpSide{}
	if addr == "" {
		return s, nil
	}
	reg := prometheus.NewRegistry()
	reg.MustRegister(&nodeCollector{current: current, prices: prices}, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	registerRequestMetrics(reg, current)
	mux := http.NewServeMux()
	addHealthRoutes(mux, s.ready.Load, current)
	addConsole(mux, prices, current)
	err := addConsoleUsers(mux, addr, security, log, current)
	if err != nil {
		return nil, err
	}
	mux.Handle(metricsPath, metricsHandler(reg, current))
	mux.Handle("GET "+UsagePath, UsageHandler(current))
	mux.Handle("GET "+cli.StatusPath, statusHandler(current))
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", cli.CmdlineHandler(os.Args))
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	s.server = &http.Server{
		Handler: security.guard(addr, mux), ReadHeaderTimeout: 5 * time.Second, IdleTimeout: 10 * time.Minute,
		MaxHeaderBytes: 64 << 10, ConnState: newHTTPConns(oshost.OpenFilesMax()).track,
	}
	if err := security.secure(s.server, log); err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("listen for HTTP on %s: %w (--http)", addr, err)
	}
	if s.server.TLSConfig != nil {
		l = tls.NewListener(l, s.server.TLSConfig)
	}
	s.listener = l
	s.console = consoleURL(addr, l.Addr().(*net.TCPAddr).Port, security)
	go s.server.Serve(l)
	return s, nil
}

func (s *httpSide) stop() {
	if s.server == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := s.server.Shutdown(ctx); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		s.server.Close()
	}
}
