package merge

import (
	"cmp"
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/objects/manifest"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal/stream"
)

// releasedPerJob keeps a prune's command well below the size limit of a Raft proposal.
const releasedPerJob = 8192

// pruner is a job that rewrites those manifests of one tree that lead to dead data. The new tree shares the other
// subtrees with the old one. A data object that is mostly dead is evacuated: its live extents are copied to a new
// object.
type pruner struct {
	*job
	policy     *policy
	unfinished bool // the job's limits left work for another one
}

func (p *pruner) build(sc *host.Scope) error {
	root := manifest.ChildOf(p.inputs[0])
	out, err := p.prune(sc, root, p.view, p.view.liveByObject(p.view.extents)[root.ID])
	if err != nil {
		return err
	}
	p.addOutput(out, p.view.extents[0])
	p.cmd.Descendants = p.issued[:len(p.issued)-1] // the root is written last
	if !out.Purge {
		p.cmd.PurgedIndex = p.view.index
	}
	return nil
}

// loadLive reads the manifest node, drops its dead extents and flags the children that hold a deleted topic. The
// returned view has the live parts of the other extents: a compaction or an accepted loss can have made any part dead.
// The manifest keeps those extents whole, because the size of a part is only an estimate.
func (p *pruner) loadLive(sc *host.Scope, node manifest.Child, parent *view) (manifest.Manifest, *view, error) {
	wanted := manifest.In(parent.extents, node.ID)
	m, err := manifest.NewReader(p.Host, p.Store, p.Cluster, 0).LoadFor(sc, node, wanted)
	if errors.Is(err, manifest.ErrCorrupt) {
		err = &stream.DamageError{Key: node.ID.Key(p.Cluster), Why: "the manifest cannot be pruned", Err: err}
		p.reportDamage(err, wanted)
	}
	deleted := map[metadata.ObjectID]bool{}
	p.Meta.Read(func(s *metadata.State) {
		for _, x := range m.Extents {
			if _, live := p.view.logStart[x.Stream]; !live && s.Deleted(x.Stream) {
				deleted[x.Object] = true
			}
		}
	})
	v := &view{index: parent.index, logStart: parent.logStart}
	v.extents = slices.DeleteFunc(manifest.Intersect(slices.Clone(m.Extents), wanted), func(x metadata.Extent) bool {
		return !x.IsCheckpoint() && x.End <= parent.logStart[x.Stream]
	})
	m.Extents = withParts(m.Extents, v.extents)
	for i, c := range m.Children {
		m.Children[i].Purge = p.purge && (c.Purge || deleted[c.ID])
	}
	if err == nil && len(m.Extents) == 0 {
		err = errStale
	}
	return m, v, err
}

// withParts returns the extents of which parts has any. Both lists are in the same order.
func withParts(extents, parts []metadata.Extent) []metadata.Extent {
	return slices.DeleteFunc(extents, func(x metadata.Extent) bool {
		n := 0
		for n < len(parts) && isPartOf(parts[n], x) {
			n++
		}
		parts = parts[n:]
		return n == 0
	})
}

func isPartOf(part, x metadata.Extent) bool {
	return part.Stream == x.Stream && part.Object == x.Object && part.LeaderEpoch == x.LeaderEpoch &&
		part.IsCheckpoint() == x.IsCheckpoint() && x.Start <= part.Start && part.End <= x.End
}

// prune stores a new version of the manifest node. parent is the view from node's parent, which counts nodeLive live
// bytes for it. The result's Payload adds the dead bytes whose removal was postponed, so that a later prune returns to
// them.
func (p *pruner) prune(sc *host.Scope, node manifest.Child, parent *view, nodeLive uint64) (manifest.Child, error) {
	m, v, err := p.loadLive(sc, node, parent)
	if err != nil {
		return manifest.Child{}, err
	}
	live := v.liveByObject(v.extents)
	var next, evacuated manifest.Manifest
	var evacuatedBytes, postponed uint64
	purgePostponed := false
	renamed := map[metadata.ObjectID]metadata.ObjectID{}
	for _, old := range m.Children {
		child, bytes := old, live[old.ID]
		switch {
		case bytes == 0: // nothing in or below the child is live
			p.release(old, old.Manifest)
			continue
		case !p.wants(old, bytes): // the child stays as it is
		case p.storedBytes+evacuatedBytes >= p.policy.budget || len(p.cmd.Released) >= releasedPerJob:
			p.unfinished = true
		case old.Manifest:
			probe.Hit(probe.MergeNestedPrune)
			if child, err = p.prune(sc, old, v, bytes); err != nil {
				return manifest.Child{}, err
			}
			p.release(old, false)
		default:
			evacuated.Children, evacuatedBytes = append(evacuated.Children, old), evacuatedBytes+bytes
			p.release(old, false)
			continue
		}
		if p.wants(child, bytes) {
			postponed, purgePostponed = postponed+deadBytes(child, bytes), purgePostponed || child.Purge
		}
		renamed[old.ID] = child.ID
		next.Children = append(next.Children, child)
	}
	for _, x := range m.Extents {
		if id, kept := renamed[x.Object]; kept {
			x.Object = id
			next.Extents = append(next.Extents, x)
		}
	}
	for _, x := range v.extents {
		if _, kept := renamed[x.Object]; !kept {
			evacuated.Extents = append(evacuated.Extents, x)
		}
	}
	if err := p.evacuate(sc, v, evacuated, &next); err != nil {
		return manifest.Child{}, err
	}
	out, err := p.putManifest(sc, next)
	out.Payload, out.Purge = nodeLive+postponed, purgePostponed
	return out, err
}

// wants reports whether a child should be rewritten.
func (p *pruner) wants(c manifest.Child, live uint64) bool {
	cut := p.sparing && deadBytes(c, live) > c.Payload/metadata.CompactedDeadShare
	return (c.Purge || cut || worthRewriting(c, live)) && !p.policy.isCorrupt(c.ID)
}

// release adds c to the objects that the command gives up for deletion. With subtree, its descendants go too.
func (p *pruner) release(c manifest.Child, subtree bool) {
	p.cmd.Released = append(p.cmd.Released, &metadatapb.ReleasedObject{Id: protoID(c.ID), Size: c.Size, Subtree: subtree})
}

// evacuate copies the extents of src and adds the copies to dst.
func (p *pruner) evacuate(sc *host.Scope, v *view, src manifest.Manifest, dst *manifest.Manifest) error {
	if len(src.Extents) == 0 {
		return nil
	}
	probe.Hit(probe.MergeChildEvacuated)
	copies, err := p.copyExtents(sc, v, src)
	for _, c := range copies {
		dst.Children, dst.Extents = append(dst.Children, c.Child), append(dst.Extents, c.extents...)
	}
	slices.SortFunc(dst.Extents, func(a, b metadata.Extent) int {
		return cmp.Or(cmp.Compare(a.Stream, b.Stream), cmp.Compare(a.LeaderEpoch, b.LeaderEpoch),
			cmp.Compare(a.SortOffset(), b.SortOffset()))
	})
	return err
}
