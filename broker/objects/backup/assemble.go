package backup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/broker/objects/manifest"
	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal/stream"
)

// assembly makes the state of a backup. That is the metadata of the cut, extended by the records that were pending
// upload then. Those are in the objects that were committed afterwards, together with later records, which it leaves
// out. It takes them from the objects' own indexes and not from later metadata, where a trim or a compaction may have
// acted on what happened after the cut.
type assembly struct {
	source  bucket.Bucket
	cut     *metadata.State
	ends    map[uint64]int64               // of every stream
	pending map[rangeID]metadata.OwedRange // the offsets of the cut that are in no object of it
}

type rangeID struct {
	stream uint64
	epoch  int32
}

func (id rangeID) compare(other rangeID) int {
	return cmp.Or(cmp.Compare(id.stream, other.stream), cmp.Compare(id.epoch, other.epoch))
}

func newAssembly(source bucket.Bucket, cut *metadata.State, reported []manage.RangeEnd) *assembly {
	a := &assembly{source: source, cut: cut, ends: map[uint64]int64{}, pending: map[rangeID]metadata.OwedRange{}}
	placed := map[rangeID]int64{}
	for _, r := range reported {
		placed[rangeID{r.Stream, r.Epoch}] = r.End
	}
	for _, id := range cut.StreamIDs() {
		st, _ := cut.Stream(id)
		for _, r := range st.Ranges {
			key, end := rangeID{id, r.LeaderEpoch}, r.End
			if end == metadata.Open {
				end = max(placed[key], r.Frontier)
			}
			if r.Frontier < end {
				a.pending[key] = metadata.OwedRange{Stream: id, LeaderEpoch: r.LeaderEpoch, From: r.Frontier, To: end}
			}
			a.ends[id] = end
		}
	}
	return a
}

func (a *assembly) sortedPending() []rangeID {
	return slices.SortedFunc(maps.Keys(a.pending), rangeID.compare)
}

// awaitsUploads reports whether records of the cut are still pending upload in a later state.
func (a *assembly) awaitsUploads(later *metadata.State) bool {
	return slices.ContainsFunc(a.sortedPending(), func(id rangeID) bool {
		st, _ := later.Stream(id.stream)
		return !isDoomed(later, id.stream) && slices.ContainsFunc(st.Ranges, func(r metadata.Range) bool {
			return r.LeaderEpoch == id.epoch && r.Frontier < a.pending[id].To && r.Frontier != r.End
		})
	})
}

// isDoomed reports whether the records of a stream are gone or about to go, so that no broker will upload them.
func isDoomed(s *metadata.State, stream uint64) bool {
	p, exists := s.PartitionOf(stream)
	if !exists || !p.Deleting {
		return !exists
	}
	t, _ := s.StoredTopic(p.Topic)
	return !t.Keep
}

// build returns the state of the backup, given a later state in which nothing of the cut awaits its upload.
func (a *assembly) build(sc *host.Scope, later *metadata.State) (*metadata.State, error) {
	pieces, err := a.findPieces(sc, later)
	if err != nil {
		return nil, err
	}
	found := metadata.Salvage{
		Epoch: a.cut.Progress().Epoch + 1, Ends: a.ends, Detached: true,
		Intact: func(metadata.ObjectID) bool { return true },
	}
	a.source.Host.Secret(found.Nonce[:])
	a.source.Host.Secret(found.Disk[:])
	var doomed []metadata.Partition
	for _, id := range a.sortedPending() {
		cover, complete := coverOf(a.pending[id], pieces[id])
		p, _ := a.cut.PartitionOf(id.stream)
		switch {
		case complete:
			found.Pieces = append(found.Pieces, cover...)
		case isDoomed(later, id.stream):
			doomed = append(doomed, p)
		default:
			return nil, fmt.Errorf("records of partition %d of topic %s were not uploaded after the cut", p.Partition,
				a.cut.TopicName(p.Topic))
		}
	}
	if err := a.fillChecksums(sc, found.Pieces); err != nil {
		return nil, err
	}
	state, err := a.cut.Rebuild(found)
	if err != nil {
		return nil, err
	}
	for _, p := range doomed {
		dropTopic(state, p)
	}
	return state, nil
}

// dropTopic removes a topic that was deleted before its last records were uploaded. A part of it would be worse than
// nothing, because it could have a part of a transaction.
func dropTopic(s *metadata.State, p metadata.Partition) {
	t, _ := s.StoredTopic(p.Topic)
	for _, body := range []any{
		&metadatapb.MarkDeleting{Id: p.Topic[:]}, &metadatapb.DeleteTopic{Id: p.Topic[:]},
		&metadatapb.PurgeTopic{Id: p.Topic[:], Undeletes: t.Undeletes},
	} {
		cmd := metadata.NewCommand(body)
		cmd.Format = uint32(s.Level())
		index, term := s.Index()
		s.Apply(index+1, term, cmd) // a step that the topic is past is refused
	}
}

// coverOf returns pieces that tile a range's pending offsets, and reports whether they reach its end. The last is cut
// there. A checkpoint beyond the cut is left out, because it knows of later records.
func coverOf(want metadata.OwedRange, pieces []metadata.Piece) (cover []metadata.Piece, complete bool) {
	// Of two pieces with one start, the shorter comes first. It is the upload, and the other a merge's copy of several.
	slices.SortStableFunc(pieces, func(a, b metadata.Piece) int {
		return cmp.Or(cmp.Compare(b.Start, a.Start), cmp.Compare(a.End, b.End))
	})
	for at := want.From; at < want.To; {
		i := slices.IndexFunc(pieces, func(p metadata.Piece) bool { return p.Start <= at && at < p.End })
		if i < 0 {
			return nil, false
		}
		p := pieces[i]
		p.Checkpoint = p.Checkpoint && p.End <= want.To
		p.End = min(p.End, want.To)
		cover = append(cover, p)
		at = p.End
	}
	return cover, true
}

// findPieces returns what the objects that were committed after the cut hold of its pending ranges. The hold has kept
// the metadata from forgetting any of them.
func (a *assembly) findPieces(sc *host.Scope, later *metadata.State) (map[rangeID][]metadata.Piece, error) {
	roots := rootsOf(later)
	for _, d := range later.Destroyed() {
		roots = append(roots, manifest.Child{ID: d.ID, Size: d.Size, Manifest: d.Manifest})
	}
	t, err := walk(sc, a.source, roots, a.cut.Settled)
	if err != nil {
		return nil, err
	}
	runs := make([][]stream.CommitEntry, len(t))
	err = fanout.Each(sc, a.source.Host, len(t), readsAtOnce, func(sc *host.Scope, i int) (err error) {
		if t[i].Manifest {
			return nil
		}
		w := stream.Rewriter{Host: a.source.Host, Store: a.source.Store}
		runs[i], err = w.Describe(sc, stream.Location{Key: t[i].ID.Key(a.source.Cluster), Size: int64(t[i].Size)})
		if stream.ObjectDamaged(err) { // a merge has replaced it by a manifest's new version, or it has no pending record
			return nil
		}
		return err
	})
	pieces := map[rangeID][]metadata.Piece{}
	for i, o := range t {
		for _, r := range runs[i] {
			id := rangeID{uint64(r.ID), int32(r.Epoch)}
			if _, wanted := a.pending[id]; wanted && !r.Compacted {
				pieces[id] = append(pieces[id], metadata.Piece{
					Stream: id.stream, Checkpoint: r.CheckpointBytes > 0, Start: r.Start, End: r.End, LeaderEpoch: id.epoch,
					MaxTimestamp: r.MaxTimestamp, Object: o.ID, Size: o.Size, CRC: o.CRC,
				})
			}
		}
	}
	return pieces, err
}

// fillChecksums reads the objects whose checksums the metadata has dropped, as it does when it destroys one.
func (a *assembly) fillChecksums(sc *host.Scope, pieces []metadata.Piece) error {
	sums := map[metadata.ObjectID]uint32{}
	for _, p := range pieces {
		if p.CRC == 0 && sums[p.Object] == 0 {
			sum, err := storedChecksum(sc, a.source, manifest.Child{ID: p.Object, Size: p.Size})
			if err != nil {
				return err
			}
			sums[p.Object] = sum
		}
	}
	for i, p := range pieces {
		pieces[i].CRC = cmp.Or(p.CRC, sums[p.Object])
	}
	return nil
}
