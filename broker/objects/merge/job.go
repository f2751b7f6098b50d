package merge

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/broker/objects/manifest"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/confirm"
	"github.com/weirmq/weir/wal/stream"
)

// errStale reports that a job's inputs were replaced or deleted while it ran. The next round plans again.
var errStale = errors.New("merge: the inputs have changed")

// job carries out one merge plan, in one task: it stores the output objects, proposes ReplaceObjects, and releases its
// object keys. Outputs are stored before the proposal, so metadata never refers to a missing object. The job deletes
// its outputs only if no proposal can be applied any more.
type job struct {
	*Broker
	plan
	objectBytes int64
	view        *view
	cmd         *metadatapb.ReplaceObjects

	issued      []uint64 // sequences taken from Keys
	stored      []string // keys that this job has written
	storedBytes uint64
}

func newJob(b *Broker, p plan, objectBytes int64) *job {
	j := &job{Broker: b, plan: p, objectBytes: objectBytes, view: viewOf(b.Meta, p.inputs)}
	j.cmd = &metadatapb.ReplaceObjects{Broker: b.ID, Epoch: b.Epoch, Kind: p.kind, Tier: p.tier}
	for _, r := range p.inputs {
		j.cmd.Inputs = append(j.cmd.Inputs, protoID(r.ID))
	}
	return j
}

func protoID(id metadata.ObjectID) *metadatapb.ObjectID {
	return &metadatapb.ObjectID{Broker: id.Broker, Epoch: id.Epoch, Seq: id.Seq}
}

// run stores the outputs with build, proposes the command and releases the job's keys.
func (j *job) run(sc *host.Scope, build func(*host.Scope) error) error {
	if len(j.view.extents) == 0 {
		return errStale
	}
	window.Enter(j.Host, window.MergePlanned)
	if err := build(sc); err != nil {
		j.discard(sc)
		return err
	}
	window.Enter(j.Host, window.MergeStored)
	return j.commit(sc, metadata.NewCommand(j.cmd))
}

// discard ends a job that has proposed nothing, so nothing can refer to its outputs. The sweep gets any that remain,
// but a full disk needs the space now.
func (j *job) discard(sc *host.Scope) {
	objectstore.DeleteAll(sc, j.Host, j.Store, j.stored)
	j.Keys.Release(sc, j.issued, false)
}

// commit proposes cmd and releases the job's keys.
func (j *job) commit(sc *host.Scope, cmd *metadatapb.Command) error {
	err := j.propose(sc, cmd)
	j.Keys.Release(sc, j.issued, err == nil)
	return err
}

func (j *job) nextKey() (uint64, string) {
	seq, key := j.Keys.NextKey()
	j.issued = append(j.issued, seq)
	return seq, key
}

// noteStored records an object that the job has written, and describes it.
func (j *job) noteStored(seq, size uint64, crc uint32) manifest.Child {
	id := j.objectID(seq)
	j.stored, j.storedBytes = append(j.stored, id.Key(j.Cluster)), j.storedBytes+size
	return manifest.Child{ID: id, Size: size, CRC: crc}
}

func (j *job) addOutput(c manifest.Child, first metadata.Extent) {
	j.cmd.Outputs = append(j.cmd.Outputs, &metadatapb.MergedObject{
		Seq: c.ID.Seq, Size: c.Size, Crc: c.CRC, Payload: c.Payload,
		FirstStream: first.Stream, FirstEpoch: first.LeaderEpoch, FirstOffset: first.SortOffset(),
	})
}

// content returns the inputs with their live extents.
func (j *job) content() manifest.Manifest {
	m := manifest.Manifest{Extents: j.view.extents}
	for _, r := range j.inputs {
		m.Children = append(m.Children, manifest.ChildOf(r))
	}
	return m
}

func (j *job) buildCopy(sc *host.Scope) error {
	copies, err := j.copyExtents(sc, j.view, j.content())
	for _, c := range copies {
		j.addOutput(c.Child, c.extents[0])
	}
	j.cmd.PurgedIndex = j.view.index
	return err
}

// buildIndex writes a manifest over the inputs. Its Payload is the live bytes plus the dead bytes of the children that
// are worth rewriting, so that only those dead bytes count towards a later prune.
func (j *job) buildIndex(sc *host.Scope) error {
	m := j.content()
	out, err := j.putManifest(sc, m)
	if err != nil {
		return err
	}
	out.Payload = j.view.liveByObject(movedTo(out.ID, m.Extents))[out.ID]
	live := j.view.liveByObject(m.Extents)
	for _, c := range m.Children {
		if worthRewriting(c, live[c.ID]) {
			out.Payload += deadBytes(c, live[c.ID])
		}
	}
	j.addOutput(out, m.Extents[0])
	return nil
}

func (j *job) putManifest(sc *host.Scope, m manifest.Manifest) (manifest.Child, error) {
	seq, key := j.nextKey()
	p := m.Encode(j.objectID(seq))
	if err := confirm.Put(sc, j.Host.Log(), j.Store, key, objectstore.BytesBody(p)); err != nil {
		return manifest.Child{}, fmt.Errorf("put manifest %s: %w", key, err)
	}
	out := j.noteStored(seq, uint64(len(p)), manifest.Checksum(p))
	out.Manifest = true
	return out, nil
}

// copied is a new data object with its extents.
type copied struct {
	manifest.Child
	extents []metadata.Extent
}

// copyExtents copies the extents of src, from the log start offsets in v on, into new data objects. The children of src
// must be data objects. After an error it still returns the objects that were stored.
func (j *job) copyExtents(sc *host.Scope, v *view, src manifest.Manifest) ([]copied, error) {
	objects := make(map[metadata.ObjectID]stream.Location, len(src.Children))
	for _, c := range src.Children {
		objects[c.ID] = stream.Location{Key: c.ID.Key(j.Cluster), Size: int64(c.Size)}
	}
	runs := make([]stream.Run, len(src.Extents))
	for i, x := range src.Extents {
		loc := objects[x.Object]
		loc.Epoch, loc.Start, loc.End, loc.LogStart = stream.Epoch(x.LeaderEpoch), x.Start, x.End, v.logStart[x.Stream]
		runs[i] = stream.Run{ID: stream.ID(x.Stream), Location: loc}
	}
	w := stream.Rewriter{
		Host: j.Host, Store: j.Store, Writer: j.Writer, NextKey: j.nextKey, ObjectBytes: j.objectBytes,
		Replacement: j.sparing,
	}
	outputs, err := w.Copy(sc, runs)
	j.reportDamage(err, src.Extents)
	var copies []copied
	rest := src.Extents
	for _, out := range outputs {
		c := copied{Child: j.noteStored(out.Seq, uint64(out.Size), out.CRC)}
		c.extents, rest = movedTo(c.ID, rest[:out.Runs]), rest[out.Runs:]
		c.Payload = v.liveByObject(c.extents)[c.ID]
		copies = append(copies, c)
	}
	return copies, err
}
