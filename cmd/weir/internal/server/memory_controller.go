package server

import (
	"io/fs"
	"os"
	"runtime/debug"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/host"
)

// memoryFlag is --memory. Its default depends on the roles, so it notes whether anything set it.
type memoryFlag struct {
	*cli.ByteSize
	given *bool
}

func (f memoryFlag) Set(s string) error {
	*f.given = true
	return f.ByteSize.Set(s)
}

func (c *serverConfig) controllerOnly() bool {
	return c.ClusterListen != "" && !slices.Contains(c.Roles, roleBroker)
}

// defaultControllerMemory is defaultMemory for a controller-only node. Such a node has no caches that fill the limit,
// and no use for the page cache, so it may take two thirds of the machine.
func defaultControllerMemory(root fs.FS) cli.ByteSize {
	return memoryWithin(root, procSize(root, "proc/meminfo", "MemTotal:")/3*2)
}

// limitControllerGarbage has a controller-only node collect garbage when its heap has grown by a quarter. Go would let
// it double, and so double the peak at which the node holds two states. Their references have no pointers, and are
// cheap to mark. GOGC overrides this.
func limitControllerGarbage(c *serverConfig) {
	const percent = 25
	if c.controllerOnly() && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(percent)
	}
}

// controllerMemoryNeeded returns the --memory that a controller-only node needs for its metadata. The node's memory
// peaks while it replaces its state by the leader's snapshot, and so holds both. The formula is a linear upper bound on
// the measured peaks in docs/evidence/performance.md. It is well above them, because objects and partitions take
// several times as much memory for each byte of the snapshot as the references of those runs do.
func controllerMemoryNeeded(metadataBytes int64) cli.ByteSize {
	const base, perByte = 192 << 20, 44
	return cli.ByteSize(base + perByte*metadataBytes)
}

// controllerMemoryWatch warns before the metadata outgrows a controller-only node. The warning of limitMemory would
// come too late: a node that fits while it follows may be killed when it next has to catch up.
type controllerMemoryWatch struct {
	h      host.Host
	memory cli.ByteSize
	last   int64 // the previous size of the metadata
	warnAt host.Time
}

func watchControllerMemory(h host.Host, n *node.Node, memory cli.ByteSize) {
	const interval = 15 * time.Second
	w := controllerMemoryWatch{h: h, memory: memory}
	h.Go(nil, "server.controller-memory", func(sc *host.Scope) {
		for sc.Err() == nil {
			w.check(n.Controller().Stats().Metadata)
			_ = h.Sleep(sc, interval) // the loop tests sc
		}
	})
}

func (w *controllerMemoryWatch) check(estimate int64) {
	const warnInterval, step = 10 * time.Minute, 256 << 20
	size := min(estimate, w.last) // an estimate overstates the size until the controller measures it again
	w.last = estimate
	needed := controllerMemoryNeeded(size)
	if needed <= w.memory || w.h.Now() < w.warnAt {
		return
	}
	w.warnAt = w.h.Now().Add(warnInterval)
	advised := (needed + needed/4 + step - 1) / step * step // with room to grow
	w.h.Log().Warn("metadata is outgrowing this controller's memory; restart the controllers one at a time with "+
		"--memory "+advised.String()+", on machines or containers with at least "+(advised/2*3).String(),
		"memory", w.memory.String(), "metadata_mib", size>>20)
}
