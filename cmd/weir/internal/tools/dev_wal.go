package tools

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/cmd/weir/internal/server"
	"github.com/weirmq/weir/cmd/weir/localcluster"
)

const devZonalHint = `
The object WALs use the zonal stores in %s. Edit that file to add or remove one.
`

// chooseDevWAL applies --wal, and decides whether the cluster gets zonal stores in its directory.
func chooseDevWAL(spec *localcluster.Spec, wal string) error {
	switch {
	case wal == "":
	case wal != server.WALOnVolume && wal != server.WALOfObjects:
		return fmt.Errorf("--wal %q: must be %s or %s", wal, server.WALOnVolume, server.WALOfObjects)
	case spec.Set["wal"] != "" && spec.Set["wal"] != wal:
		return errors.New("--wal and --set wal differ; remove one of the two")
	default:
		spec.Set["wal"] = wal
	}
	_, ownStores := spec.Set["zonal-stores"]
	if ownStores {
		return nil
	}
	// An existing cluster may be below the feature level of zonal stores, so it gets them only with --wal.
	_, noState := localcluster.ReadState(spec.Dir)
	wanted := spec.Zones > 1 && spec.Set["wal"] == server.WALOfObjects && (noState != nil || wal != "")
	// Stores that an earlier run has used stay, because its WALs may have to be recovered from them.
	spec.ZonalStores = wanted || localcluster.HasZonalFile(spec.Dir)
	return nil
}
