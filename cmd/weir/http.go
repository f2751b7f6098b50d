package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/weirmq/weir/node"
)

// httpSide serves /readyz, /metrics, /usage and /debug/pprof beside the broker.
type httpSide struct {
	listener net.Listener
	server   *http.Server
	ready    atomic.Bool
}

// startHTTP listens on addr; an empty addr gives a side that does nothing.
func startHTTP(addr string, current func() *node.Node) (*httpSide, error) {
	s := &httpSide{}
	if addr == "" {
		return s, nil
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("listen for HTTP on %s: %w (--http)", addr, err)
	}
	s.listener = l
	reg := prometheus.NewRegistry()
	reg.MustRegister(&nodeCollector{current: current})
	registerRequestMetrics(reg, current)
	mux := http.NewServeMux()
	addHealthRoutes(mux, s.ready.Load, current)
	addConsole(mux, current)
	mux.Handle("/metrics", promhttp.HandlerFor(reg, promhttp.HandlerOpts{}))
	mux.Handle("GET "+usagePath, usageHandler(current))
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	s.server = &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second, MaxHeaderBytes: 64 << 10}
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
