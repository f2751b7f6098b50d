package server

import (
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/zonalfile"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/objectstore"
)

const (
	zonalFlag        = "zonal-stores"
	abandonZonalFlag = "abandon-zonal-stores"

	// zonalCallMax bounds one call of fsck to a zonal store, with its retries. fsck can do without one of the stores, so
	// it does not wait as long as for the bucket.
	zonalCallMax = 10 * time.Second
)

// zonalSettings is the section of --zonal-stores.
type zonalSettings struct {
	optionalSteps

	file    string
	abandon bool // a flag of weir restore only
}

func (s *zonalSettings) flags(f *pflag.FlagSet) {
	f.StringVar(&s.file, zonalFlag, "", "FILE that lists two or three fast single-zone stores, which take the small "+
		"objects of object WALs; the same on every node, and read again while the server runs")
}

func (s *zonalSettings) restoreFlags(f *pflag.FlagSet) {
	f.BoolVar(&s.abandon, abandonZonalFlag, false,
		"restore although zonal stores are lost for good, giving up the records that were only there; only as a flag")
}

// refuseInheritedAbandon keeps a variable or a file that was meant for one restore from losing records in the next.
func (s *zonalSettings) refuseInheritedAbandon(f *pflag.FlagSet) error {
	if s.abandon && !f.Changed(abandonZonalFlag) {
		return fmt.Errorf("--%s gives up records, so it counts only on the command line; remove it from the environment "+
			"and the configuration file", abandonZonalFlag)
	}
	return nil
}

func (s *zonalSettings) configure(c *serverConfig, cfg *node.Config) error {
	cfg.AbandonZonalStores = s.abandon
	if s.file != "" { // a standalone server has no other use for its zone
		cfg.Rack = c.Rack
	}
	return nil
}

// refuseUnused refuses the flag on a standalone server whose WAL is on a volume. In a cluster, any broker may need the
// stores to recover the WALs of others, and controllers delete their old objects.
func (s *zonalSettings) refuseUnused(c *serverConfig) error {
	if s.file == "" || c.WAL == WALOfObjects || c.ClusterListen != "" {
		return nil
	}
	return fmt.Errorf("--%s needs --wal object; to move the WAL to a volume, stop the server gracefully, and then start "+
		"it without --%[1]s", zonalFlag)
}

// open gives the node its zonal stores, under the fault plan unless that is nil. It waits for none of them. A server
// follows the file from then on, whereas weir restore and weir recover read it once.
func (s *zonalSettings) open(h host.Host, c *serverConfig, faults *fault.Injector, cfg *node.Config) error {
	if s.file == "" {
		return nil
	}
	restoring := c.waits == nil
	source := &zonalSource{h: h, path: s.file, rack: cfg.Rack, probe: probeZonalStore}
	if restoring {
		source.probe = probeZonalStoreForRestore
	}
	source.build = func(sc *host.Scope, entry zonalEntry) (objectstore.Store, error) {
		store, err := c.clouds.buildStore(sc, h, entry.file)
		if err == nil && faults != nil {
			store = faults.Store(store)
		}
		return store, err
	}
	if err := source.load(); err != nil {
		return fmt.Errorf("--%s: %w", zonalFlag, err)
	}
	cfg.Zonal = source.config
	if !restoring {
		h.Go(nil, "server.zonal", source.watch)
	}
	return nil
}

// buckets opens the zonal stores for fsck.
func (s *zonalSettings) buckets(h *oshost.Host, clouds Clouds) (list []fsck.Bucket, err error) {
	if s.file == "" {
		return nil, nil
	}
	file, err := zonalfile.Read(s.file)
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", zonalFlag, err)
	}
	for _, store := range file.Stores {
		bucket, err := clouds.openWALBucket(h, store.Source, zonalCallMax)
		if err != nil {
			return nil, fmt.Errorf("--%s: the store of zone %q: %w", zonalFlag, store.Zone, err)
		}
		list = append(list, bucket)
	}
	return list, nil
}
