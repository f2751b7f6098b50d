package server

import (
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"time"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// node turns the settings into a node's configuration. It opens nothing, so the stores are left unset.
func (c *serverConfig) node() (node.Config, error) {
	cfg := node.Default(int64(c.Memory))
	cfg.Listen = c.Listen
	cfg.WALCapacity, cfg.UploadAge = int64(c.WALSize)/4096*4096, c.UploadAge
	cfg.MetaBytes = int64(c.MetaSize) / 4096 * 4096
	cfg.UploadBytes = min(cfg.UploadBytes, cfg.WALCapacity/8)
	cfg.ObjectWAL, cfg.AdoptStore = c.WAL == WALOfObjects, c.AdoptStore
	if err := c.eachSection(func(s configSection) error { return s.configure(c, &cfg) }); err != nil {
		return cfg, err
	}
	cfg.StoreLabel, cfg.DataLabel = filepath.Join(c.Data, "store"), c.Data
	if c.Advertise != c.Listen {
		host, port, err := net.SplitHostPort(c.Advertise)
		if err != nil {
			return cfg, fmt.Errorf("--advertise %q: %w", c.Advertise, err)
		}
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return cfg, fmt.Errorf("--advertise %q: %w", c.Advertise, err)
		}
		cfg.AdvertiseHost, cfg.AdvertisePort = host, int32(n)
	}
	return cfg, nil
}

// probeAloud checks that the store supports what weir needs, and logs a line if the check takes longer than after. A
// server passes waits, and then waits for an unreachable store. A command passes nil, and gives up after ten seconds.
func probeAloud(sc *host.Scope, h host.Host, store objectstore.Store, after time.Duration, waits *health.Waits) error {
	late := time.AfterFunc(after, func() {
		waits.SetStore(true)
		h.Log().Info("checking the object store", "store", store.Name())
	})
	defer waits.SetStore(false)
	defer late.Stop()
	if waits != nil {
		return objectstore.AwaitProbe(sc, h, store, func(err error) {
			h.Log().Warn("waiting for the object store; if it is up, check its endpoint in --objstore-config", "error", err)
		})
	}
	return objectstore.Probe(sc, h, store)
}
