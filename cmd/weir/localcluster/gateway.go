package localcluster

import (
	"context"
	"sync"
	"syscall"

	"github.com/weirmq/weir/internal/harness/launch"
)

// Gateway is an S3 server on this machine, versitygw over a folder: an object store that can go away and come back.
// Its methods may be called from any goroutine.
type Gateway struct {
	Program string // versitygw; if empty, WEIR_VERSITYGW or the one from the path
	Addr    string // where it listens
	Dir     string // its objects

	mu     sync.Mutex
	server launch.Gateway
}

// Config is the file for --objstore-config of a node that reaches the gateway at addr.
func (g *Gateway) Config(addr string) string { return launch.GatewayConfig(addr) }

// Start starts it and waits until it listens.
func (g *Gateway) Start(ctx context.Context) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.server.Program, g.server.Addr, g.server.Dir = g.Program, g.Addr, g.Dir
	g.server.Attr = &syscall.SysProcAttr{} // stay in the caller's process group
	return g.server.Start(ctx)
}

// Stop ends it at once. What it has acknowledged stays.
func (g *Gateway) Stop() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.server.Kill()
}
