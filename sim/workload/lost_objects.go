package workload

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
)

// Half of the seeds run the scrub, and fail if any fault or merge makes it record a loss. Once the rest of the run is
// over, some without a restore delete objects with records, checkpoints or a manifest, corrupt or replace another, and
// mostly kill every node. Each object must be reported with no consumer at work, within 2 minutes plus 200 ms per live
// object, and all must heal when it is put back, even if an operator then accepts the loss. A second set is then lost
// for good and accepted. read_committed consumers must reach the end, and the audit excuses only the batches that fsck
// no longer found, and the transactions whose markers were among them.

const (
	oracleFalseLoss  = "online:FalseLoss"
	oracleHiddenLoss = "liveness:HiddenLoss"
	oracleLossStays  = "liveness:LossStays"

	// The work of the drill.
	WorkObjectsPutBack = "lost objects put back"
	WorkLossesAccepted = "lost objects given up"

	lossPoll = 500 * time.Millisecond
	// lossSettle is a failover and two passes of the scrub over few objects.
	lossSettle = host.Time(2 * time.Minute)
	// scrubRead is what each object adds to a pass, which reads one at a time.
	scrubRead = host.Time(100 * time.Millisecond)
)

// LossSettings say how objects are lost once a run is otherwise over. A first set is put back, and a second one is
// lost for good.
type LossSettings struct {
	Pick uint64 `json:"pick"` // seeds the choice of objects and crashes
}

// DrawLosses draws the scrub, in half of the runs, and in some of those the loss of objects. It follows DrawMistakes,
// because a restored bucket must have every record.
func (s *Settings) DrawLosses(seed uint64) {
	rng := stream(seed, "lost objects", 0)
	if s.corruptsOnlyCopy() {
		return
	}
	if !s.Node.FileStore && s.Mistakes.RestoreAt == 0 && s.SmallWorld == nil && rng.IntN(5) > 0 {
		s.Loss = &LossSettings{Pick: rng.Uint64()}
	}
	if s.Loss != nil || rng.IntN(3) == 0 {
		s.Node.ScrubRate = 1000
		s.Node.ScrubPeriod = pick(rng, 0, time.Minute, time.Minute) // within lossSettle
	}
}

// Running is a node that serves.
type Running struct {
	Machine *sim.Machine
	Node    *node.Node
}

// Inspectable is a Topology in which objects can be lost.
type Inspectable interface {
	// Running returns the nodes that serve and that nothing but the caller will stop.
	Running() []Running
	// Look runs fsck on what is durable now.
	Look(fsck.Options) *fsck.Report
}

// Running implements Inspectable.
func (r *run) Running() []Running {
	if r.node == nil {
		return nil
	}
	return []Running{{r.m, r.node}}
}

// Look implements Inspectable.
func (r *run) Look(o fsck.Options) *fsck.Report { return r.audits.look(o) }

func recordedLosses(t Inspectable) (lost []node.Lost) {
	for _, n := range t.Running() {
		lost = append(lost, node.Operator{Meta: n.Node.Metadata()}.Lost()...)
	}
	return lost
}

// forbidLosses fails the run if a loss is recorded while the faults last: none of them loses an object.
func (r *Runner) forbidLosses() {
	c := r.crowd
	t, ok := r.topology.(Inspectable)
	if !ok || c.settings.Node.ScrubRate == 0 || c.progressed {
		return
	}
	if lost := recordedLosses(t); len(lost) > 0 {
		c.fail(oracleFalseLoss, "an intact object is recorded as lost: %+v", lost[0])
	}
	c.w.After(host.Time(lossPoll), r.forbidLosses)
}

// loseObjects runs the drill on a quiescent system, and leaves it quiescent.
func (r *Runner) loseObjects() error {
	c := r.crowd
	t, ok := r.topology.(Inspectable)
	if !ok || c.settings.Loss == nil {
		return nil
	}
	d := &lossDrill{c: c, t: t, rng: rand.New(rand.NewPCG(c.settings.Loss.Pick, 0))}
	r.onCall = d.noteCall
	defer func() { r.onCall = nil }()
	if err := d.round(false); err != nil {
		return err
	}
	if err := d.round(true); err != nil {
		return err
	}
	return r.topology.AwaitQuiescence()
}

// lossDrill damages objects. What that loses it learns from fsck, which has its own decoders. The audits that follow
// excuse that and nothing else.
type lossDrill struct {
	c   *Crowd
	t   Inspectable
	rng *rand.Rand

	ends      map[check.Partition]int64 // before the damage
	originals map[string][]byte         // of the damaged objects
	corrupted string
	touched   map[check.Partition]bool // that a recorded loss has named
	stored    map[string]bool          // the keys of all objects at the time of the damage
	reads     map[storeRead]bool       // of those objects since
}

// storeRead is where a read from the store begins.
type storeRead struct {
	key    string
	offset int64
}

// noteCall is sim.Hooks.OnCall during the drill.
func (d *lossDrill) noteCall(call sim.Call) {
	if call.Op == sim.OpStoreGet && d.stored[call.Target] {
		d.reads[storeRead{call.Target, call.Off}] = true
	}
}

// eventually is Crowd.eventually for as long as the brokers make progress. They rebuild the state of every partition
// that has lost its checkpoint from its records, which with little memory can keep clients waiting for minutes. A
// rebuild reads on, whereas a broker that is stuck reads nothing or repeats itself.
func (d *lossDrill) eventually(what string, fn func(*actor, *host.Scope) error) error {
	for {
		before := len(d.reads)
		err := d.c.eventually(what, fn)
		if err == nil || d.c.w.Err() != nil || len(d.reads) == before {
			return err
		}
	}
}

// storedBatch is a batch that fsck has found.
type storedBatch struct {
	partition              check.Partition
	base, end, producer    int64
	transactional, control bool
	place                  fsck.Place
	values                 []check.Value
}

func (d *lossDrill) survey() (batches []storedBatch, report *fsck.Report) {
	report = d.t.Look(fsck.Options{Batch: func(b fsck.Batch) {
		if b.Topic != "" && !isStateLog(b.Topic) {
			header := batch.Batch(b.Data)
			batches = append(batches, storedBatch{
				check.Partition{Topic: b.Topic, Index: b.Partition}, b.Base, b.Base + int64(b.Count), header.ProducerID(),
				header.Transactional(), header.Control(), b.Place, slices.Collect(tokens(b.Data)),
			})
		}
	}})
	return batches, report
}

func (d *lossDrill) metadata(read func(*metadata.State)) { d.t.Running()[0].Node.Metadata().Read(read) }

func (d *lossDrill) round(accept bool) error {
	before, report := d.survey()
	d.ends, d.touched = map[check.Partition]int64{}, map[check.Partition]bool{}
	for i := range report.Streams {
		d.ends[check.Partition{Topic: report.Streams[i].Topic, Index: report.Streams[i].Partition}] = report.Streams[i].End
	}
	d.stored, d.reads = map[string]bool{}, map[storeRead]bool{}
	for _, key := range d.c.w.Objects() {
		d.stored[key] = true
	}
	d.damage(before)
	after, report := d.survey()
	d.c.extent.objects = slices.Sorted(maps.Keys(d.originals))
	d.excuse(before, after)
	d.c.lostIndexes = partitionsIn(report)
	nodes := len(d.t.Running())
	if d.rng.IntN(4) > 0 {
		if err := d.crash(); err != nil {
			return err
		}
	}
	if err := d.awaitReport(report, nodes); err != nil {
		return err
	}
	if accept {
		d.c.exercised.Add(WorkLossesAccepted, len(d.originals))
	} else {
		for _, key := range d.c.extent.objects {
			d.c.w.PutObject(key, d.originals[key])
		}
		d.c.exercised.Add(WorkObjectsPutBack, len(d.originals))
	}
	// Also of objects that are back, which must give nothing up.
	if err := d.awaitHealth(accept || d.rng.IntN(4) > 0); err != nil {
		return err
	}
	if accept {
		if err := d.acceptUncovered(); err != nil {
			return err
		}
	}
	d.c.extent.objects = nil
	if !accept {
		d.c.lostOffsets = nil
		d.c.lostValues = nil
		d.c.lostIndexes = nil
	}
	if err := d.consume(); err != nil {
		return err
	}
	for p := range d.c.settings.Partitions {
		if err := d.produce(p); err != nil {
			return err
		}
	}
	return d.eventually("commit an offset after a loss", func(a *actor, sc *host.Scope) error {
		op := check.Op{Partition: check.Partition{Topic: topicName}, Group: livenessTeam}
		if code, err := a.sendCommit(sc, &op); err != nil || code != 0 {
			return fmt.Errorf("commit: code %d, %w", code, err)
		}
		return nil
	})
}

// produce appends a record.
func (d *lossDrill) produce(index int32) error {
	p := check.Partition{Topic: topicName, Index: index}
	return d.eventually(fmt.Sprintf("produce to %s after a loss", p), func(a *actor, sc *host.Scope) error {
		if !d.tryProduce(a, sc, p) {
			return fmt.Errorf("the record was not acknowledged; the recorded losses are %+v", recordedLosses(d.t))
		}
		return nil
	})
}

// tryProduce sends a record once. If it is acknowledged, it must have got an offset that was never used.
func (d *lossDrill) tryProduce(a *actor, sc *host.Scope, p check.Partition) (acknowledged bool) {
	v := a.nextValue()
	record := batch.Record{Value: appendToken(nil, v, 0), Timestamp: a.h.Wall().UnixMilli()}
	offset := a.produceOnce(sc, p, []check.Value{v}, []batch.Record{record})
	if offset >= 0 && offset < d.ends[p] {
		d.c.fail(oracleAnswer, "%s had reached offset %d, and gave offset %d to a new record", p, d.ends[p], offset)
	}
	return offset >= 0
}

// damage deletes an object with records, the newest checkpoints of two partitions and sometimes a manifest, and
// corrupts or replaces another.
func (d *lossDrill) damage(batches []storedBatch) {
	batches = slices.DeleteFunc(slices.Clone(batches), func(b storedBatch) bool { return b.place.Key == "" })
	var doomed []string
	if len(batches) > 0 {
		doomed = append(doomed, pick(d.rng, batches...).place.Key)
	}
	d.metadata(func(s *metadata.State) {
		cluster, _ := s.Cluster()
		for _, name := range []string{topicName, pick(d.rng, s.Topics()...).Name, "__consumer_offsets"} {
			if t, ok := s.TopicByName(name); ok && d.rng.IntN(3) > 0 {
				doomed = append(doomed, newestCheckpoint(s, t.Streams, d.rng).Key(cluster))
			}
		}
		if manifests := s.Manifests(); len(manifests) > 0 && d.rng.IntN(4) == 0 {
			doomed = append(doomed, pick(d.rng, manifests...).ID.Key(cluster))
		}
	})
	d.originals, d.corrupted = map[string][]byte{}, ""
	for _, key := range doomed {
		if content, there := d.c.w.Object(key); there {
			d.originals[key] = slices.Clone(content)
			d.c.w.DeleteObject(key)
		}
	}
	// Nothing trims or compacts this topic any more, so the block stays live.
	batches = slices.DeleteFunc(batches, func(b storedBatch) bool {
		return b.partition.Topic != topicName || d.originals[b.place.Key] != nil
	})
	if len(batches) > 0 {
		at := pick(d.rng, batches...).place
		content, _ := d.c.w.Object(at.Key)
		d.originals[at.Key], d.corrupted = slices.Clone(content), at.Key
		d.corrupt(at)
	}
}

// newestCheckpoint returns the root with the newest checkpoint of a stream that has records, or the zero id.
func newestCheckpoint(s *metadata.State, streams []uint64, rng *rand.Rand) metadata.ObjectID {
	for _, i := range rng.Perm(len(streams)) {
		st, _ := s.Stream(streams[i])
		for _, r := range slices.Backward(st.Ranges) {
			if r.CheckpointAt > 0 {
				return r.Checkpoint
			}
		}
	}
	return metadata.ObjectID{}
}

// crash kills every node, mostly with records in a WAL that cannot be uploaded without the state before them. A tiny
// WAL would give those up for room.
func (d *lossDrill) crash() error {
	if !d.c.settings.Tiny && d.rng.IntN(4) > 0 {
		p := check.Partition{Topic: topicName, Index: d.rng.Int32N(d.c.settings.Partitions)}
		err := d.c.eventually("a write before the crash", func(a *actor, sc *host.Scope) error {
			d.tryProduce(a, sc, p) // a dormant partition that has lost its state takes none
			return nil
		})
		if err != nil {
			return err
		}
	}
	for _, n := range d.t.Running() {
		n.Machine.KillWith(sim.KeepUnsynced) // its supervisor starts it again
	}
	return nil
}

// await polls until check returns nil.
func (d *lossDrill) await(oracle string, within host.Time, check func(polls int) error) error {
	w := d.c.w
	reads := len(d.reads)
	for polls, until := 1, w.Now()+within; ; polls++ {
		if err := w.RunUntil(w.Now().Add(lossPoll)); err != nil {
			return err
		}
		err := check(polls)
		if err == nil {
			return nil
		}
		if oracle == oracleLossStays && len(d.reads) > reads { // partitions come back as their state is rebuilt
			reads = len(d.reads)
			until = w.Now() + within
		}
		if w.Now() > until {
			return blame(oracle, "%w\n%s", err, d.c.state())
		}
	}
}

// excuse allows the batches that the damage took to be missing, and the transactions whose markers it took.
func (d *lossDrill) excuse(before, after []storedBatch) {
	type place struct {
		check.Partition
		n int64 // an offset, or a producer
	}
	intact, gone, markerGone := map[place]bool{}, map[place]bool{}, map[place]bool{}
	for _, b := range after {
		intact[place{b.partition, b.base}] = true
	}
	for _, b := range slices.Backward(before) {
		lost, producer := !intact[place{b.partition, b.base}], place{b.partition, b.producer}
		if b.control {
			markerGone[producer] = lost
		}
		if isImported(b.partition.Topic) { // the ledger has none of its records, and a gap may have billions of offsets
			continue
		}
		for at := b.base; at < b.end && (lost || b.transactional && markerGone[producer]); at++ {
			gone[place{b.partition, at}] = true
		}
		if lost {
			d.c.lostValues = append(d.c.lostValues, b.values...)
		}
	}
	d.c.lostOffsets = func(p check.Partition, offset int64) bool { return gone[place{p, offset}] }
}

// awaitHealth waits until no node has an outage. With request, an operator accepts every loss that is listed meanwhile.
func (d *lossDrill) awaitHealth(request bool) error {
	if request {
		d.requestAcceptance()
	}
	return d.await(oracleLossStays, lossSettle, func(int) error {
		if len(d.t.Running()) == 0 {
			return errors.New("no node serves")
		}
		if request {
			d.requestAcceptance()
		}
		for _, n := range d.t.Running() {
			if report := n.Node.Health(); report.Outage() {
				return fmt.Errorf("%s: %v, %+v", n.Machine.Name(), report.Problems, recordedLosses(d.t))
			}
		}
		return nil
	})
}

// requestAcceptance tries each node, because a controller that does not lead takes no proposal.
func (d *lossDrill) requestAcceptance() {
	for _, n := range d.t.Running() {
		o := node.Operator{Meta: n.Node.Metadata()}
		lost := slices.DeleteFunc(o.Lost(), func(x node.Lost) bool { return x.Accepting != "" })
		request := func(_ host.Host, sc *host.Scope) error { return o.RequestAcceptance(sc, lost, "drill") }
		if len(lost) > 0 && d.c.w.Do(n.Machine, request) == nil {
			return
		}
	}
}

// consume reads the partitions that had lost something at read_committed, to an end that has not gone back.
func (d *lossDrill) consume() error {
	for _, p := range slices.SortedFunc(maps.Keys(d.touched), func(a, b check.Partition) int {
		return strings.Compare(a.String(), b.String())
	}) {
		if isInternal(p.Topic) {
			continue
		}
		err := d.eventually(fmt.Sprintf("read %s past a loss", p), func(a *actor, sc *host.Scope) error {
			return a.readToEnd(sc, p, d.ends[p])
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *actor) readToEnd(sc *host.Scope, p check.Partition, least int64) error {
	start, err := a.sendListOffsets(sc, p.Topic, p.Index, earliestTime)
	if err != nil || start.ErrorCode != 0 {
		return fmt.Errorf("list the log start offset: code %d, %w", code(start), err)
	}
	for next := start.Offset; ; {
		req := &kmsg.FetchRequest{
			Version: 11, ReplicaID: -1, MaxWaitMillis: 500, MinBytes: 1, MaxBytes: 1 << 20, IsolationLevel: 1, SessionEpoch: -1,
			Topics: []kmsg.FetchRequestTopic{{Topic: p.Topic, Partitions: []kmsg.FetchRequestTopicPartition{
				{Partition: p.Index, CurrentLeaderEpoch: -1, FetchOffset: next, PartitionMaxBytes: 1 << 20},
			}}},
		}
		part := func(r *kmsg.FetchResponse) *kmsg.FetchResponseTopicPartition { return &r.Topics[0].Partitions[0] }
		resp, x := callAt(a, sc, destination{partition: p}, req,
			func(r *kmsg.FetchResponse) int16 { return part(r).ErrorCode }, 3)
		if x.code != 0 {
			return fmt.Errorf("fetch at offset %d: code %d", next, x.code)
		}
		from := next
		for data := part(resp).RecordBatches; len(data) > 0; {
			b, err := batch.Parse(data)
			if err != nil {
				return err
			}
			next, data = max(next, b.NextOffset()), data[b.Size():]
		}
		if next >= max(least, part(resp).HighWatermark) {
			return nil
		}
		if next == from {
			return fmt.Errorf("stuck at offset %d; the log ended at %d, and now at %d", next, least, part(resp).HighWatermark)
		}
	}
}
