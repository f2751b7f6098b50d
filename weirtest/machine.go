package weirtest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
)

// storeVolume is where a node keeps its embedded object store.
const storeVolume = "store"

// machine is the real host of one process of a node. Unlike a plain oshost.Host, it gives its memory back when it ends.
type machine struct {
	*oshost.Host
	admin *adminDialer
	dead  *atomic.Bool

	mu       sync.Mutex // guards mappings
	mappings [][]byte
}

func newMachine(admin *adminDialer, cfg oshost.Config) (*machine, error) {
	dead := new(atomic.Bool)
	cfg.Log = untilDead{cfg.Log, dead}
	h, err := oshost.New(cfg)
	if err != nil {
		return nil, err
	}
	return &machine{Host: h, admin: admin, dead: dead}, nil
}

// destroy fails all further I/O, waits for the tasks to notice, and unmaps their memory.
func (m *machine) destroy() (err error) {
	m.dead.Store(true)
	m.Close(nil)
	m.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range m.mappings {
		err = errors.Join(err, syscall.Munmap(p))
	}
	m.mappings = nil
	return err
}

// Sleep implements host.Clock. A sleep without a scope, such as an injected disk stall, ends with the machine.
func (m *machine) Sleep(sc *host.Scope, d time.Duration) error {
	if sc == nil {
		sc = m.Root()
	}
	return m.Host.Sleep(sc, d)
}

// Disk implements host.Host.
func (m *machine) Disk() host.Disk { return disk{m} }

// Network implements host.Host.
func (m *machine) Network() host.Network { return network{m.Host.Network(), m.admin} }

type disk struct{ m *machine }

// Volume implements host.Disk. All nodes share one object store.
func (d disk) Volume(sc *host.Scope, name string) (host.Volume, error) {
	if name == storeVolume {
		name = host.SharedVolumes + name
	}
	return d.m.Host.Disk().Volume(sc, name)
}

// Memory implements host.Disk.
func (d disk) Memory(n int) ([]byte, error) {
	p, err := syscall.Mmap(-1, 0, n, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		return nil, fmt.Errorf("map %d bytes of memory: %w", n, err)
	}
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	d.m.mappings = append(d.m.mappings, p)
	return p, nil
}

// untilDead drops the errors that tasks log while their machine is destroyed; a killed process logs nothing.
type untilDead struct {
	slog.Handler
	dead *atomic.Bool
}

// Enabled implements slog.Handler.
func (u untilDead) Enabled(ctx context.Context, level slog.Level) bool {
	return !u.dead.Load() && u.Handler.Enabled(ctx, level)
}

// WithAttrs implements slog.Handler.
func (u untilDead) WithAttrs(attrs []slog.Attr) slog.Handler {
	return untilDead{u.Handler.WithAttrs(attrs), u.dead}
}
