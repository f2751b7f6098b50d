package metadata_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
	pb "github.com/weirmq/weir/controller/metadata/metadatapb"
)

// counterexample is the shortest way on which a model (sim/check/model, `weir sim models --story MODEL`) loses
// something without a rule, as commands. With the rule nothing is lost on it.
type counterexample struct {
	model, rule string
	play        func(*stage)
}

// TestCounterexamplesOfTheModels plays each against the real state machine. The planted bugs that switch the rules off
// are found by it (fault/mutant).
func TestCounterexamplesOfTheModels(t *testing.T) {
	for _, c := range []counterexample{
		{"move", "epoch-checked", func(x *stage) {
			x.seal("O", 0, 10, "N")
			x.ack("N", 1, 10, 15)
			x.seal("O", 0, 10, "N") // a late copy
		}},
		{"move", "recovered-epoch-checked", func(x *stage) {
			x.fence("O")
			x.recoverer("O", "R")
			x.sealRecovered("O", 0, 10, "N")
			x.ack("N", 1, 10, 15)
			x.sealRecovered("O", 0, 10, "N") // a late copy
		}},
		{"commit", "per-range", func(x *stage) {
			x.seal("O", 0, 10, "N")
			x.ack("N", 1, 10, 15)
			x.put("N", 1, 10, 15) // O owes what is before it
			x.commit(pb.Verdict_VERDICT_ACCEPTED)
		}},
		{"commit", "log-start", func(x *stage) {
			x.do(&pb.Command{Body: &pb.Command_TrimStream{TrimStream: &pb.TrimStream{Stream: x.stream, Offset: 5}}})
			x.put("O", 0, 5, 10)
			x.commit(pb.Verdict_VERDICT_ACCEPTED)
		}},
		{"commit", "from-committed", func(x *stage) {
			x.put("O", 0, 0, 5)
			x.commit(pb.Verdict_VERDICT_ACCEPTED)
			x.put("O", 0, 0, 10)
			x.commit(pb.Verdict_VERDICT_ACCEPTED)
		}},
		{"commit", "sealed-end, holder", func(x *stage) {
			x.fence("O")
			x.recoverer("O", "R")
			x.sealRecovered("O", 0, 10, "N")
			x.ack("N", 1, 10, 12)
			x.put("O", 0, 0, 12) // it had synced two records more, and acknowledged neither
			x.commit(pb.Verdict_VERDICT_NONE)
		}},
		{"sweep", "fenced-refused", func(x *stage) {
			x.put("O", 0, 0, 10)
			x.fence("O")
			x.sweep()
			x.commit(pb.Verdict_VERDICT_NONE) // it was on its way
		}},
		{"sweep", "low-checked", func(x *stage) {
			x.put("O", 0, 0, 10) // no answer comes: the key is given up
			o := x.brokers["O"]
			x.do(&pb.Command{Body: &pb.Command_RaiseLow{RaiseLow: &pb.RaiseLow{Broker: o.id, Epoch: o.epoch, Seq: x.seq + 1}}})
			x.sweep()
			x.commit(pb.Verdict_VERDICT_NONE)
		}},
		{"holder", "proof", func(x *stage) {
			x.register("O", 1, false) // and its last run still writes to its ring
		}},
	} {
		t.Run(c.model+" "+c.rule, func(t *testing.T) { c.play(newStage(t)) })
	}
}

// stage is a cluster of which O owns the one partition and has acknowledged the offsets below 10, with what is true
// besides metadata: who acknowledged what, and which objects the store has.
type stage struct {
	t       *testing.T
	s       *metadata.State
	index   uint64
	stream  uint64
	brokers map[string]*actor
	acked   []extent
	store   map[metadata.ObjectID]extent
	sent    *pb.CommitObject // the commit of the last put, on its way
	seq     uint64
}

type actor struct {
	id    int32
	epoch int64
	wal   []byte
	gen   int64 // at which it writes its own
}

type extent struct {
	epoch    int32
	from, to int64
}

func newStage(t *testing.T) *stage {
	x := &stage{t: t, s: metadata.NewState(), brokers: map[string]*actor{}, store: map[metadata.ObjectID]extent{}}
	born := &pb.InitCluster{ClusterId: uuid(1), Format: metadata.FormatVersion}
	x.do(&pb.Command{Body: &pb.Command_InitCluster{InitCluster: born}})
	for i, name := range []string{"O", "N", "R"} {
		x.brokers[name] = &actor{id: int32(i + 1), wal: uuid(byte(10 + i)), gen: 1}
		x.register(name, 0, false)
		b := x.brokers[name]
		x.do(&pb.Command{Body: &pb.Command_CreateWal{CreateWal: &pb.CreateWal{Broker: b.id, Epoch: b.epoch, Wal: b.wal,
			Volume: uuid(byte(20 + i)), Capacity: 1 << 20}}})
		x.do(&pb.Command{Body: &pb.Command_OpenWal{OpenWal: &pb.OpenWal{Broker: b.id, Epoch: b.epoch, Wal: b.wal}}})
	}
	x.do(&pb.Command{Body: &pb.Command_CreateTopic{CreateTopic: &pb.CreateTopic{Name: "s", Id: uuid(30), Nonce: uuid(31),
		Owners: []int32{1}}}})
	topic, _ := x.s.TopicByName("s")
	x.stream = topic.Streams[0]
	x.ack("O", 0, 0, 10)
	return x
}

func uuid(n byte) []byte { return append(make([]byte, 15), n) }

// do applies a command and holds what is true against what metadata says then.
func (x *stage) do(cmd *pb.Command) *pb.Result {
	x.t.Helper()
	x.index++
	cmd.Term = 1
	cmd, err := metadata.DecodeCommand(metadata.EncodeCommand(cmd))
	require.NoError(x.t, err)
	r := x.s.Apply(x.index, 1, cmd)
	x.judge()
	return r
}

// judge wants every acknowledged offset in the range in which it was acknowledged, and each that is committed in one
// object that the store has.
func (x *stage) judge() {
	x.t.Helper()
	st, _ := x.s.Stream(x.stream)
	for _, a := range x.acked {
		for at := max(a.from, st.LogStart); at < a.to; at++ {
			for _, r := range st.Ranges {
				if at < r.Start || r.End != metadata.Open && at >= r.End {
					continue
				}
				require.Equal(x.t, a.epoch, r.LeaderEpoch, "SealFinal: offset %d, acknowledged in epoch %d", at, a.epoch)
				if at >= r.Committed {
					continue
				}
				c, ok := x.s.Covering(x.stream, at)
				object, there := x.store[c.Object]
				require.True(x.t, ok && there, "ObjectReferencedExists: offset %d is in object %s", at, c.Object)
				require.Equal(x.t, a.epoch, object.epoch, "CoveredOnce: offset %d is read from epoch %d", at, object.epoch)
			}
		}
	}
	for at := st.LogStart; ; {
		c, ok := x.s.Covering(x.stream, at)
		if !ok {
			break
		}
		require.True(x.t, c.Start == at || at == st.LogStart, "CoveredOnce: offset %d is in two objects", at)
		at = c.End
	}
}

// register starts a broker, again if nonce is another. Without proof that its last run is dead that must end first.
func (x *stage) register(name string, nonce byte, proof bool) {
	x.t.Helper()
	b := x.brokers[name]
	reg := &pb.Register{Broker: b.id, Nonce: uuid(100 + 10*nonce + byte(b.id)), Disk: uuid(byte(40 + b.id)), Proof: proof}
	r := x.do(&pb.Command{Body: &pb.Command_Register{Register: reg}}).GetRegister()
	for _, w := range r.GetWals() {
		require.True(x.t, proof, "OneHolder: WAL %x is given out again, and %s may still write it", w.GetWal(), name)
	}
	if r != nil {
		b.epoch = r.GetEpoch()
	}
}

func (x *stage) ack(name string, epoch int32, from, to int64) {
	p, _ := x.s.PartitionOf(x.stream)
	require.Equal(x.t, x.brokers[name].id, p.Owner)
	require.Equal(x.t, epoch, p.LeaderEpoch)
	x.acked = append(x.acked, extent{epoch, from, to})
}

// seal has the range of an epoch closed and the next one opened.
func (x *stage) seal(_ string, epoch int32, end int64, to string) {
	x.t.Helper()
	seal := &pb.SealAndOpen{Stream: x.stream, LeaderEpoch: epoch, End: end, To: &x.brokers[to].id}
	x.do(&pb.Command{Body: &pb.Command_SealAndOpen{SealAndOpen: seal}})
}

func (x *stage) fence(name string) {
	b := x.brokers[name]
	x.do(&pb.Command{Body: &pb.Command_Fence{Fence: &pb.Fence{Broker: b.id, Epoch: b.epoch}}})
}

func (x *stage) recoverer(of, name string) {
	b := x.brokers[name]
	x.do(&pb.Command{Body: &pb.Command_AssignRecoverer{AssignRecoverer: &pb.AssignRecoverer{Wal: x.brokers[of].wal,
		Broker: b.id, Epoch: b.epoch}}})
}

// sealRecovered is what a recoverer says of another's WAL, at the generation after its own.
func (x *stage) sealRecovered(of string, epoch int32, end int64, to string) {
	x.t.Helper()
	seal := &pb.SealRecovered{Wal: x.brokers[of].wal, Generation: 2,
		Entries: []*pb.SealEntry{{Stream: x.stream, LeaderEpoch: epoch, End: end, To: &x.brokers[to].id}}}
	x.do(&pb.Command{Body: &pb.Command_SealRecovered{SealRecovered: seal}})
}

// put stores an object; its commit is on its way.
func (x *stage) put(name string, epoch int32, from, to int64) {
	b := x.brokers[name]
	x.seq++
	x.store[metadata.ObjectID{Broker: b.id, Epoch: b.epoch, Seq: x.seq}] = extent{epoch, from, to}
	x.sent = &pb.CommitObject{Broker: b.id, Epoch: b.epoch, Wal: b.wal, Generation: b.gen, Seq: x.seq, Size: 100,
		Entries: []*pb.CommitEntry{{Stream: x.stream, LeaderEpoch: epoch, Start: from, End: to}}}
}

// commit applies the commit that is on its way, and wants its verdict; none: a refusal of the whole.
func (x *stage) commit(want pb.Verdict) {
	x.t.Helper()
	r := x.do(&pb.Command{Body: &pb.Command_CommitObject{CommitObject: x.sent}})
	got := pb.Verdict_VERDICT_NONE
	if list := r.GetCommit().GetVerdicts(); len(list) > 0 {
		got = list[0]
	}
	require.Equal(x.t, want.String(), got.String(), "Pinned, or taken of who has no say: %s", r.GetDetail())
}

// sweep deletes what metadata calls garbage.
func (x *stage) sweep() {
	for id := range x.store {
		if x.s.Garbage(id) {
			delete(x.store, id)
		}
	}
	require.Empty(x.t, x.store, "the sweep is to have something to delete")
}
