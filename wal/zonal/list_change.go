package zonal

import "slices"

// ListView is what the holder of a WAL knows about its list of stores at one moment.
type ListView struct {
	Version  uint64 // of the list in the metadata; 0 if the WAL never had one
	Listed   []ID   // that list
	BackedUp bool   // a metadata snapshot in the bucket has this version, so a restore would look in these stores
	Wanted   []ID   // the stores that the holder would like to use
	// Evacuated says that the writer is suspended, and that no object that recovery needs is only in zonal stores.
	Evacuated bool
}

// ListStep is the next thing that the holder does about the list.
type ListStep uint8

// The steps.
const (
	ListSteady   ListStep = iota // nothing: the writer uses the list that the metadata has
	ListEvacuate                 // suspend the writer, and copy its zonal objects to the bucket
	ListPropose                  // propose the wanted stores as the list that follows ListView.Version
	ListAwait                    // wait for the snapshot
	ListUse                      // let the writer use the listed stores
)

// ListChange decides when the holder of a WAL replaces its list of stores (rule 110). It does no I/O. One task owns it,
// calls Next in a loop, and carries out each step. The zero value is that of a new WAL.
//
// A recoverer knows only the list in the metadata. So whenever that list may change, no acknowledged object may depend
// on zonal stores. That holds from before a proposal until the holder has seen the version that it proposed, because a
// proposal that timed out can be applied at any later time until then.
type ListChange struct {
	proposed uint64 // the highest version that was proposed
	inUse    bool   // the writer was given the list, and has not been suspended since
}

// Next returns the next step.
func (c *ListChange) Next(v ListView) ListStep {
	unsettled := c.proposed > v.Version
	switch change := unsettled || !slices.Equal(v.Listed, v.Wanted); {
	case change && !v.Evacuated:
		c.inUse = false
		return ListEvacuate
	case change:
		c.inUse = false
		c.proposed = max(c.proposed, v.Version+1)
		return ListPropose
	case c.inUse || len(v.Listed) == 0:
		return ListSteady
	case !v.BackedUp:
		return ListAwait
	}
	c.inUse = true
	return ListUse
}
