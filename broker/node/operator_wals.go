package node

import (
	"fmt"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// UnreadableWAL is a volume WAL that the metadata lists as open, but that is missing, replaced or corrupt.
type UnreadableWAL struct {
	WAL string `json:"wal"`
	Why string `json:"why"`
	// Damaged says that the WAL opens and only parts of it are corrupt, so the next start recovers the rest.
	Damaged bool `json:"damaged"`
}

// UnreadableWALs reads the volume WALs of a stopped standalone server, and changes nothing. Metadata alone cannot
// show their loss, because only a start would record it. For a running server or a cluster it returns nil.
func (o Operator) UnreadableWALs(sc *host.Scope) (list []UnreadableWAL) {
	if !o.stopped {
		return nil
	}
	var wals []metadata.WAL
	o.Meta.Read(func(s *metadata.State) { wals = s.WALs() })
	for _, w := range wals {
		if w.OfObjects() || w.Lost || w.Opened == 0 || w.State == metadatapb.WalState_WAL_STATE_RELEASED {
			continue
		}
		found, err := scanStandaloneWAL(sc, o.node.h, expectedWAL(o.Meta, w))
		switch {
		case err != nil:
			list = append(list, UnreadableWAL{WAL: w.ID.String(), Why: err.Error()})
		case len(found.Damage) > 0:
			why := fmt.Sprintf("at position %d: %s", found.Damage[0].From, found.Damage[0].Why)
			list = append(list, UnreadableWAL{WAL: w.ID.String(), Why: why, Damaged: true})
		}
	}
	return list
}
