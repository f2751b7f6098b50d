package node

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirmq/weir/metadata"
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
	inDataStore := func(w metadata.WAL) bool { return w.OfObjects() && !w.Store.Separate() }
	// Without any WAL, this may be a cluster of object WALs that were all released and forgotten.
	if len(wals) == 0 || slices.ContainsFunc(wals, inDataStore) {
		return nil
	}
	return fmt.Errorf("%w: %s", errUnsafeWALChange, n.cfg.FencingFault)
}
