package node

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

var errUnsafeWALChange = errors.New("node: refusing to move the WAL into the data store")

// refuseUnsafeWALChange keeps a cluster whose WALs are all on volumes or in another store from beginning one in a data
// store that cannot fence (rule 106). Only current metadata tells such a cluster from one that depends on the store
// already, because an object WAL that was trimmed to its end has no key there. Call it before the node raises the
// feature level or registers its broker, so that the operator can still go back.
func refuseUnsafeWALChange(n *Node, objectWAL bool) error {
	if !n.cfg.DataStoreCannotFence || !objectWAL || n.cfg.WALStore != nil || n.cfg.Diskless {
		return nil
	}
	var wals []metadata.WAL
	n.Metadata().Read(func(s *metadata.State) { wals = s.WALs() })
	if writesToDataStore(wals) {
		return nil
	}
	return fmt.Errorf("%w: %s", errUnsafeWALChange, n.cfg.FencingFault)
}

// writesToDataStore reports whether the cluster's newest WAL is in the data store, or some broker has one there that it
// has neither released nor replaced. Older WALs stay listed long after the cluster has left that store.
func writesToDataStore(wals []metadata.WAL) bool {
	var newest uint64
	newestOf := map[int32]uint64{}
	for _, w := range wals {
		newest = max(newest, w.Opened)
		newestOf[w.Broker] = max(newestOf[w.Broker], w.Opened)
	}
	for _, w := range wals {
		inUse := w.Opened == newestOf[w.Broker] && w.State != metadatapb.WalState_WAL_STATE_RELEASED && !w.Lost
		if w.OfObjects() && !w.Store.Separate() && w.Opened > 0 && (inUse || w.Opened == newest) {
			return true
		}
	}
	return false
}

// fencingFault says why one of the node's stores cannot fence, or returns "".
func (c *Config) fencingFault() string {
	if c.FencingFault != "" || c.LaterFencingFault == nil {
		return c.FencingFault
	}
	return c.LaterFencingFault()
}
