package stream

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/host"
)

// ManifestCatalog is a Catalog whose locations may name manifests.
type ManifestCatalog interface {
	Catalog
	// Expand returns, in offset order, the children of a manifest that hold the stream's offsets at loc, or the one
	// child that holds its checkpoint. Children may be manifests too, and those below the log start offset may be
	// absent. It blocks. A missing or corrupt manifest is a DamageError; any other error wraps ErrStore.
	Expand(sc *host.Scope, id ID, loc Location) ([]Location, error)
}

// expand returns the children of the manifest at loc.
func (e *Engine) expand(sc *host.Scope, id ID, loc Location) ([]Location, error) {
	cat, ok := e.cat.(ManifestCatalog)
	if !ok {
		return nil, fmt.Errorf("stream: object %s is a manifest, but the catalog is not a ManifestCatalog", loc.Key)
	}
	return cat.Expand(sc, id, loc)
}

// resolve descends from loc to the data object that holds offset, or the checkpoint if loc names one.
func (e *Engine) resolve(sc *host.Scope, id ID, loc Location, offset int64) (Location, error) {
	loc, _, err := e.resolveWithSiblings(sc, id, loc, offset)
	return loc, err
}

// resolveWithSiblings also returns the locations that follow in the same manifest.
func (e *Engine) resolveWithSiblings(
	sc *host.Scope, id ID, loc Location, offset int64,
) (_ Location, siblings []Location, _ error) {
	for loc.Manifest {
		children, err := e.expand(sc, id, loc)
		if err != nil {
			return Location{}, nil, err
		}
		i := slices.IndexFunc(children, func(child Location) bool {
			return child.Start <= offset && (offset < child.End || child.Start == child.End)
		})
		if i < 0 {
			why := fmt.Sprintf("the manifest does not list offset %d", offset)
			return Location{}, nil, withID(loc.damage(0, why, nil), id)
		}
		loc, siblings = children[i], children[i+1:]
	}
	return loc, siblings, nil
}
