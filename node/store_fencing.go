package node

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirmq/weir/metadata"
)

var errUnsafeWALChange = errors.New("node: refusing to change from volume WALs to --wal object")

// refuseUnsafeWALChange keeps a cluster of volume WALs from beginning an object WAL in a store that cannot fence (rule
// 106). Only current metadata tells such a cluster from one that depends on the store already, because an object WAL
// that was trimmed to its end has no key there. Call it before the broker registers, so that a refusal changes nothing.
func refuseUnsafeWALChange(n *Node) error {
	if n.cfg.FencingFault == "" || !n.cfg.ObjectWAL {
		return nil
	}
	var wals []metadata.WAL
	n.Metadata().Read(func(s *metadata.State) { wals = s.WALs() })
	// Without any WAL, this may be a cluster of object WALs that were all released and forgotten.
	if len(wals) == 0 || slices.ContainsFunc(wals, func(w metadata.WAL) bool { return w.OfObjects() }) {
		return nil
	}
	return fmt.Errorf("%w: %s", errUnsafeWALChange, n.cfg.FencingFault)
}
