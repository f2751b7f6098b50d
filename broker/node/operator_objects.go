package node

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/objects/scrub"
	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// Lost is a run of offsets, or a checkpoint, in a missing or corrupt object.
type Lost struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"` // exclusive; equal to From for a checkpoint
	Key       string `json:"key"`
	Manifest  bool   `json:"manifest"`
	Missing   bool   `json:"missing"` // otherwise the object is corrupt
	// State says that the partition's state depends on the lost data: the state of its producers or, in an internal topic,
	// that of its coordinator.
	State bool `json:"state"`
	// Accepting names the operator who has asked to accept the loss. It is set until a broker has checked the object
	// again.
	Accepting string `json:"accepting,omitempty"`
	// Deleted says that the topic is deleted, and kept only so that it can be brought back.
	Deleted bool `json:"deleted,omitempty"`

	object metadata.ObjectID
	stream uint64
	losses uint32 // how many losses of the stream's state had been accepted when this entry was made
}

// Lost lists the offsets and checkpoints in the objects that the metadata records as lost, grouped by object key.
func (o Operator) Lost() (list []Lost) {
	o.Meta.Read(func(s *metadata.State) { list = describeLosses(s, s.Losses()) })
	return list
}

// Describe is Lost for losses that are not recorded; see broker.Broker.UnrecordedLosses.
func (o Operator) Describe(losses []metadata.Loss) (list []Lost) {
	o.Meta.Read(func(s *metadata.State) { list = describeLosses(s, losses) })
	return list
}

func describeLosses(s *metadata.State, losses []metadata.Loss) (list []Lost) {
	cluster, _ := s.Cluster()
	for _, l := range losses {
		key := l.Object.Key(cluster)
		for _, x := range s.Current(l).Extents {
			p, _ := s.PartitionOf(x.Stream)
			list = append(list, Lost{
				Topic: s.TopicName(p.Topic), Partition: p.Partition, From: x.Start, To: x.End, Key: key,
				Manifest: l.Manifest, Missing: l.Missing, State: s.HoldsState(x.Extent), Accepting: x.Operator,
				Deleted: p.Deleting, object: l.Object, stream: x.Stream, losses: s.StateLosses(x.Stream),
			})
		}
	}
	return list
}

// RequestAcceptance asks, in the name of operator, to accept the loss of entries that Lost returned, which gives their
// data up. A broker first checks their objects once more, and gives up only what is still unreadable (rule 60). Outcome
// reports the result.
func (o Operator) RequestAcceptance(sc *host.Scope, list []Lost, operator string) error {
	var objects []metadata.ObjectID
	cmd := &metadatapb.RequestAcceptance{Operator: operator}
	for _, x := range list {
		objects, cmd.Streams = append(objects, x.object), append(cmd.Streams, x.stream)
	}
	slices.SortFunc(objects, metadata.ObjectID.Compare)
	for _, id := range slices.Compact(objects) {
		cmd.Objects = append(cmd.Objects, &metadatapb.ObjectID{Broker: id.Broker, Epoch: id.Epoch, Seq: id.Seq})
	}
	slices.Sort(cmd.Streams)
	cmd.Streams = slices.Compact(cmd.Streams)
	if _, err := proposeTo(sc, o.Meta, cmd); err != nil {
		return fmt.Errorf("request the acceptance: %w", err)
	}
	return nil
}

// Outcome sorts the entries of a RequestAcceptance by what has become of them.
type Outcome struct {
	Accepted []Lost
	Pending  []Lost // no broker has checked the object yet
	Changed  []Lost // more is lost than was shown, so the request was dropped
	Repaired []Lost // readable again, or no longer needed
}

// Outcome returns what has become of the entries of a RequestAcceptance so far.
func (o Operator) Outcome(requested []Lost) (out Outcome) {
	type part struct {
		object metadata.ObjectID
		stream uint64
	}
	o.Meta.Read(func(s *metadata.State) {
		remaining := map[part]Lost{}
		for _, x := range describeLosses(s, s.Losses()) {
			remaining[part{x.object, x.stream}] = x
		}
		for _, x := range requested {
			left, remains := remaining[part{x.object, x.stream}]
			switch gone := givenUp(s, x); {
			case remains && left.Accepting != "":
				out.Pending = append(out.Pending, x)
			case len(gone) > 0:
				out.Accepted = append(out.Accepted, gone...)
			case remains:
				out.Changed = append(out.Changed, x)
			default:
				out.Repaired = append(out.Repaired, x)
			}
		}
	})
	return out
}

// givenUp returns the parts of x whose loss has been accepted. An accepted loss of offsets shows as a hole, a run of
// unreadable offsets, in the stream. A checkpoint has no offsets, so its loss shows only in the count of state losses.
func givenUp(s *metadata.State, x Lost) (parts []Lost) {
	if x.From == x.To && s.StateLosses(x.stream) > x.losses {
		return []Lost{x}
	}
	st, _ := s.Outline(x.stream)
	for _, h := range st.Holes {
		part := x
		part.From, part.To = max(x.From, h.From), min(x.To, h.To)
		if h.OfObject() && part.From < part.To {
			part.State = s.StateLosses(x.stream) > x.losses
			parts = append(parts, part)
		}
	}
	return parts
}

const (
	// inspectBytes is how much of a stopped server's objects Inspect verifies; weir fsck reads them all.
	inspectBytes = 1 << 30
	inspectCall  = 10 * time.Second
)

// Inspection does the work of a broker's scrub for a server that is stopped.
type Inspection struct {
	scrubber *scrub.Scrubber
	// Partial says that some objects were only looked for, and not read.
	Partial bool
}

// Inspect looks for lost objects in the store of a Stopped server, and updates the losses that the metadata records. A
// nil store means the embedded one. Inspect refuses a store that the server's last run did not use, because an older
// copy of the store would make intact objects look lost.
func (o Operator) Inspect(sc *host.Scope, store objectstore.Store) (*Inspection, error) {
	n := o.node
	if n == nil {
		return nil, errors.New("node: only the store of a stopped server can be inspected")
	}
	n.cfg.Store = store
	if err := n.openStore(sc); err != nil {
		return nil, err
	}
	store = objectstore.WithRetry(n.h, n.store, objectstore.Policy{Total: inspectCall})
	var runs []metadata.Registration
	o.Meta.Read(func(s *metadata.State) { runs = s.Registrations() })
	if len(runs) > 0 {
		b := bucket.Bucket{Host: n.h, Store: store, Cluster: n.cluster}
		if _, err := b.Claim(sc, runs[len(runs)-1].Epoch); err != nil {
			return nil, fmt.Errorf("%s shows no sign of the server's last run: %w", store.Name(), err)
		}
	}
	always := func(*metadata.State) bool { return true }
	s := scrub.New(scrub.Config{Host: n.h, Meta: o.Meta, Store: store, Leads: always})
	partial, err := s.Inspect(sc, inspectBytes)
	if err != nil {
		return nil, fmt.Errorf("inspect %s: %w", store.Name(), err)
	}
	return &Inspection{scrubber: s, Partial: partial}, nil
}

// Complete reads every object, as weir fsck does.
func (i *Inspection) Complete(sc *host.Scope) (err error) {
	i.Partial, err = i.scrubber.Inspect(sc, -1)
	return err
}

// Unrecorded returns the losses that the inspection found but could not record in the metadata.
func (i *Inspection) Unrecorded() []metadata.Loss { return i.scrubber.Unrecorded() }

// Confirm checks the objects of a RequestAcceptance again, and gives up what is still unreadable.
func (i *Inspection) Confirm(sc *host.Scope) error { return i.scrubber.Tend(sc) }
