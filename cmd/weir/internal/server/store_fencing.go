package server

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/journal"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/fenceprobe"
	"github.com/weirmq/weir/objectstore/storefile"
)

// storeRole is what a node uses an object store for.
type storeRole int

const (
	dataStore storeRole = iota
	walStore
	previousWALStore
)

// walObjects is the key prefix of object WALs.
const walObjects = "wal/"

// checkFencing tests that a store's put-if-absent is atomic, if the node's fencing depends on that (rule 106). If it is
// not, checkFencing refuses a new use of the store. A cluster that already uses the store must still reach its data, so
// its nodes start and report a health problem.
func (c *serverConfig) checkFencing(sc *host.Scope, h host.Host, store objectstore.Store, role storeRole) error {
	if !c.fencesIn(role) {
		return nil
	}
	err := fenceprobe.Check(sc, h, store)
	if !errors.Is(err, fenceprobe.ErrNotAtomic) {
		return err
	}
	unsafe := fmt.Errorf("%w. A failover can lose acknowledged records. %s", err, c.fencingRemedy(role))
	used, err := c.usesAlready(sc, objectstore.WithRetry(h, store, objectstore.Policy{}), role)
	if err != nil {
		return fmt.Errorf("look for an existing cluster in %s: %w", store.Name(), err)
	}
	if !used {
		return unsafe
	}
	h.Log().Error("opening existing data in a store that cannot fence", "error", unsafe)
	if !c.unsafeDataStore { // its fault can end the start, so that of a previous WAL store must not replace it
		c.fencingFault = unsafe.Error()
		c.unsafeDataStore = role == dataStore
	}
	return nil
}

// cloudsFor returns the adapters with which to open a store. They add it to fencingStores if the node fences there.
func (c *serverConfig) cloudsFor(role storeRole) Clouds {
	clouds := c.clouds
	if clouds.OpenStore == nil || !c.fencesIn(role) {
		return clouds
	}
	clouds.OpenStore = func(file *storefile.File) (CloudStore, error) {
		store, err := c.clouds.OpenStore(file)
		if err == nil {
			c.fencingStores = append(c.fencingStores, store)
		}
		return store, err
	}
	return clouds
}

// laterFencingFault says why a store that has passed checkFencing no longer fences, or returns "".
func (c *serverConfig) laterFencingFault() (fault string) {
	for _, store := range c.fencingStores {
		fault = cmp.Or(fault, store.FencingFault())
	}
	return fault
}

// fencesIn reports whether the node may fence a WAL or a journal in the store with that role, or be fenced there.
func (c *serverConfig) fencesIn(role storeRole) bool {
	switch {
	case c.controllerOnly():
		return false
	case role == dataStore:
		return c.Diskless || c.WAL == WALOfObjects && c.walStore.file == ""
	}
	return true
}

func (c *serverConfig) fencingRemedy(role storeRole) string {
	const upgrade = fenceprobe.UpgradeAdvice
	switch {
	case role == previousWALStore:
		return "Stop brokers gracefully, and remove --" + previousWALStoreFlag + " once all have restarted"
	case role == dataStore && c.Diskless:
		return upgrade + ", or use another store for --diskless"
	}
	return upgrade + ", give the WAL another store with --" + walStoreFlag + ", or use --wal volume"
}

// usesAlready reports whether refusing the store could keep an existing cluster from its data. A broker may start
// with an empty data directory, so the evidence is in the store.
func (c *serverConfig) usesAlready(sc *host.Scope, store objectstore.Store, role storeRole) (bool, error) {
	restoring := c.waits == nil
	standalone := c.ClusterListen == ""
	switch {
	case restoring, role == previousWALStore:
		return true, nil
	case c.Diskless && role == dataStore:
		return hasAnyKey(sc, store, journal.Prefix)
	case standalone && !c.Diskless && c.startsNewCluster(): // whatever the store holds is another cluster's
		return false, nil
	case role == walStore:
		return hasAnyKey(sc, store, bucket.WALPrefix, walObjects)
	}
	// The absence of WAL objects proves nothing, because an object WAL that was trimmed to its end has no key until its
	// tombstone is written. So any uploaded record counts as use here. Once the node has the metadata, it refuses a
	// cluster whose WALs are all elsewhere.
	uploaded, err := hasRecords(sc, store)
	if err != nil || uploaded {
		return uploaded, err
	}
	return hasAnyKey(sc, store, walObjects) // a WAL deletes no key before its first upload
}

// hasRecords looks for an uploaded object.
func hasRecords(sc *host.Scope, store objectstore.Store) (bool, error) {
	for _, prefix := range bucket.DataPrefixes() {
		objects, err := objectstore.List(sc, store, prefix, "", objectstore.ServicePage)
		found := slices.ContainsFunc(objects, func(object objectstore.Info) bool {
			_, _, err := metadata.ParseKey(object.Key)
			return err == nil
		})
		if err != nil || found {
			return found, err
		}
	}
	return false, nil
}

func hasAnyKey(sc *host.Scope, store objectstore.Store, prefixes ...string) (bool, error) {
	for _, prefix := range prefixes {
		page, err := objectstore.List(sc, store, prefix, "", 1)
		if err != nil || len(page) > 0 {
			return len(page) > 0, err
		}
	}
	return false, nil
}
