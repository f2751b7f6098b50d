package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/broker/objects/scrub"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// lossRig loses objects of a tableRig whose brokers scrub at the default rate.
type lossRig struct{ *tableRig }

func newLossRig(r *tableRig) lossRig {
	for _, p := range r.list {
		p.cfg.ScrubRate = 4
	}
	lossRig{r}.crash()
	return lossRig{r}
}

func (r lossRig) crash() {
	for _, p := range r.list {
		r.kill(p)
	}
	for _, p := range r.list {
		r.boot(p)
	}
	r.revive()
}

func lossValue(offset int) string { return fmt.Sprintf("<value %d>", offset) }

// upload writes n objects, each with one record of every partition.
func (r lossRig) upload(n int) {
	for range n {
		for part := range int32(tablePartitions) {
			r.append(part, batch.None, tableRecord{value: fmt.Sprint(part, lossValue(len(r.ledgers[part].records)))})
		}
		r.pass(time.Second)
	}
}

// keysWith returns the data objects and manifests that contain a text.
func (r lossRig) keysWith(text string) []string {
	return slices.DeleteFunc(r.w.Objects(), func(key string) bool {
		content, _ := r.w.Object(key)
		_, _, err := metadata.ParseKey(key)
		return err != nil || !bytes.Contains(content, []byte(text))
	})
}

// remove deletes objects, and returns the function that puts them back.
func (r lossRig) remove(keys ...string) (putBack func()) {
	require.NotEmpty(r.t, keys)
	var contents [][]byte
	for _, key := range keys {
		content, _ := r.w.Object(key)
		contents = append(contents, slices.Clone(content))
		r.w.DeleteObject(key)
	}
	return func() {
		for i, key := range keys {
			r.w.PutObject(key, contents[i])
		}
	}
}

func (r lossRig) lost() []node.Lost { return node.Operator{Meta: r.list[0].node.Metadata()}.Lost() }

// await waits for at most a minute until some node reports a cause, or until none has a problem.
func (r lossRig) await(cause health.Cause) {
	r.t.Helper()
	for limit := r.w.Now().Add(time.Minute); ; r.pass(250 * time.Millisecond) {
		var problems []health.Problem
		for _, p := range r.list {
			problems = append(problems, r.health(p).Problems...)
		}
		if (health.Report{Problems: problems}).Has(cause) || cause == "" && len(problems) == 0 {
			return
		}
		require.Less(r.t, r.w.Now(), limit, "waiting for %q: %v, %+v", cause, problems, r.lost())
	}
}

// accept accepts every recorded loss.
func (r lossRig) accept() (outcome node.Outcome) {
	lost := r.lost()
	r.operate(r.list[0], func(sc *host.Scope, o node.Operator) error { return o.RequestAcceptance(sc, lost, "ann") })
	r.until(time.Minute, "a broker checks the objects", func() bool {
		outcome = node.Operator{Meta: r.list[0].node.Metadata()}.Outcome(lost)
		return len(outcome.Pending) == 0
	})
	return outcome
}

// missing consumes a partition to its end and returns the offsets that it did not get.
func (r lossRig) missing(part int32) (offsets []int64) {
	l, seen := &r.ledgers[part], map[int64]string{}
	for next := l.logStart; next < int64(len(l.records)); {
		r.retry(part, fmt.Sprint("fetch from offset ", next), func(k *client) error {
			resp, err := k.do(fetchRequest(part, next))
			if err != nil {
				return err
			}
			got, after := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: next},
				&resp.(*kmsg.FetchResponse).Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
			if after == next {
				return errors.Join(errors.New("the consumer does not advance"), got.Err)
			}
			for _, x := range got.Records {
				seen[x.Offset] = string(x.Value)
			}
			next = after
			return nil
		})
	}
	for offset := l.logStart; offset < int64(len(l.records)); offset++ {
		if value, ok := seen[offset]; ok {
			require.Equal(r.t, l.records[offset].value, value)
		} else {
			offsets = append(offsets, offset)
		}
	}
	return offsets
}

// withMergedFirst adds offset 0 to a loss that begins at offset 1, if a merge has copied both into one object.
func (r lossRig) withMergedFirst(lost []int64) []int64 {
	first := r.keysWith("0" + lossValue(0))
	hasFirst := func(key string) bool { return slices.Contains(first, key) }
	if lost[0] == 1 && slices.ContainsFunc(r.keysWith("0"+lossValue(1)), hasFirst) {
		return append([]int64{0}, lost...)
	}
	return lost
}

func TestALostObjectIsReportedAndCanBePutBackOrAccepted(t *testing.T) {
	indexing := broker.Merge{FanIn: 2, SmallRunBytes: 1, Interval: 200 * time.Millisecond, ReclaimDelay: time.Second}
	object := func(offset int) func(lossRig) func() {
		return func(r lossRig) func() { return r.remove(r.keysWith("0" + lossValue(offset))...) }
	}
	block := func(r lossRig) func() {
		keys := r.keysWith("0" + lossValue(2)) // a copy too, if there is one
		undo := r.remove(keys...)
		undo()
		for _, key := range keys {
			content, _ := r.w.Object(key)
			r.w.FlipObject(key, bytes.Index(content, []byte("0"+lossValue(2))), 1)
		}
		return undo
	}
	firstManifest := func(r lossRig) func() {
		return r.remove(slices.MinFunc(r.keysWith("weir.man"), func(a, b string) int {
			return strings.Compare(a[9:], b[9:])
		}))
	}
	for name, c := range map[string]struct {
		nodes     int
		objectWAL bool
		merge     broker.Merge
		damage    func(lossRig) (undo func())
		pending   bool    // a record is only in the WAL at a crash
		lost      []int64 // of partition 0
	}{
		"old object":                {nodes: 1, damage: object(2), lost: []int64{2}},
		"checkpoint":                {nodes: 1, damage: object(5), pending: true, lost: []int64{5}},
		"checkpoint, object WAL":    {nodes: 1, objectWAL: true, damage: object(5), pending: true, lost: []int64{5}},
		"checkpoint in a cluster":   {nodes: 3, objectWAL: true, damage: object(5), pending: true, lost: []int64{5}},
		"corrupt block":             {nodes: 1, damage: block, lost: []int64{2}},
		"child of a manifest":       {nodes: 3, merge: indexing, damage: object(1), lost: []int64{1}},
		"corrupt block of a copy":   {nodes: 1, merge: indexing, damage: block, lost: []int64{2, 3}},
		"manifest below a manifest": {nodes: 1, merge: indexing, damage: firstManifest, lost: []int64{0, 1}},
	} {
		for _, accept := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", accept ", accept), func(t *testing.T) {
				r := newLossRig(newTableRig(t, 1, c.nodes, c.objectWAL, c.merge))
				r.upload(6)
				lost, undo := r.withMergedFirst(c.lost), c.damage(r)
				if c.pending {
					r.append(0, batch.None, tableRecord{value: "pending"})
					r.crash()
				}
				r.await(health.DataLoss)
				r.pass(10 * time.Second) // the collector and the merger must leave a repair possible
				var want []int64
				if accept {
					require.NotEmpty(t, r.accept().Accepted)
					want = lost
				} else {
					undo()
					require.Empty(t, r.accept().Accepted, "the object is back")
				}
				r.await("")
				r.append(0, batch.None, tableRecord{value: "next"}) // at the next offset
				r.crash()
				require.Equal(t, want, r.missing(0))
				if name == "corrupt block" {
					require.Empty(t, r.missing(1))
				}
				r.pass(40 * time.Second)
				require.Empty(t, r.lost())
				r.requireConsistent()
			})
		}
	}
}

func TestACheckpointMayBePutBackAtAnyTimeDuringAStart(t *testing.T) {
	for delay := 500 * time.Millisecond; delay <= 5*time.Second; delay += 500 * time.Millisecond {
		t.Run(delay.String(), func(t *testing.T) {
			r := newLossRig(newTableRig(t, 1, 1, true, broker.Merge{}))
			r.upload(6)
			putBack := r.remove(r.keysWith("0" + lossValue(5))...)
			r.append(0, batch.None, tableRecord{value: "pending"})
			r.w.After(host.Time(delay), putBack)
			r.crash()
			r.pass(delay)
			r.await("")
			require.Empty(t, r.missing(0))
		})
	}
}

func TestAConsumerFindsALossWithoutTheScrub(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 1})
	require.NoError(t, r.boot())
	r.client(func(c *client) error { return c.createTopic(testTopic, 1) })
	pass := func(d time.Duration) { require.NoError(t, r.w.RunUntil(r.w.Now().Add(d))) }
	for i := range 2 {
		r.client(func(c *client) (err error) { _, err = c.produce(0, lossValue(i)); return err })
		pass(time.Second)
	}
	require.NoError(t, r.stop())
	objects := lossRig{&tableRig{crowd: &crowd{t: t, w: r.w}}}
	putBack := objects.remove(objects.keysWith(lossValue(0))...)
	require.NoError(t, r.boot())
	r.client(func(c *client) error { _, _, _ = c.fetch(0, 0); return nil })
	require.True(t, r.node.Health().Has(health.ReadsStalled))
	pass(20 * time.Second)
	require.True(t, r.node.Health().Has(health.DataLoss))
	putBack()
	pass(20 * time.Second)
	require.Empty(t, r.node.Health().Problems)
}

func TestAStoreWithoutTheMarkerProvesNoLoss(t *testing.T) {
	r := newLossRig(newTableRig(t, 1, 1, false, broker.Merge{}))
	r.upload(2)
	r.pass(time.Minute)
	putBack := r.remove(r.w.Objects()...)
	r.await(health.UnrecordedLoss)
	require.Empty(t, r.lost())
	putBack()
	r.await("")
}

func TestAnIntactSuspectIsNotRecordedAsLost(t *testing.T) {
	r := newLossRig(newTableRig(t, 1, 1, false, broker.Merge{}))
	r.upload(2)
	r.pass(time.Minute)
	p := r.list[0]
	require.NoError(t, r.w.Do(p.m, func(h host.Host, sc *host.Scope) error {
		s := scrub.New(scrub.Config{
			Host: h, Meta: p.node.Metadata(), Store: r.w.Store(h), Leads: func(*metadata.State) bool { return false },
		})
		var roots []metadata.Root
		p.node.Metadata().Read(func(state *metadata.State) { roots = state.Roots() })
		s.Suspect(roots[0].ID, nil)
		return s.Tend(sc)
	}))
	require.Empty(t, r.lost())
}

// cutOffMetadata has its last state, and reaches no controller.
type cutOffMetadata struct{ metadata.Service }

func (cutOffMetadata) Propose(*host.Scope, *metadatapb.Command) (*metadatapb.Result, error) {
	return nil, host.ErrTimeout
}

func TestABrokerWithoutControllersReportsNoLoss(t *testing.T) {
	r := lossRig{newTableRig(t, 1, 1, false, broker.Merge{})}
	r.upload(1)
	r.pass(time.Minute)
	key := r.keysWith(lossValue(0))[0]
	putBack := r.remove(key)
	defer putBack()
	_, id, err := metadata.ParseKey(key)
	require.NoError(t, err)
	p := r.list[0]
	var unrecorded []metadata.Loss
	require.ErrorIs(t, r.w.Do(p.m, func(h host.Host, sc *host.Scope) error {
		s := scrub.New(scrub.Config{
			Host: h, Meta: cutOffMetadata{p.node.Metadata()}, Store: r.w.Store(h),
			Leads: func(*metadata.State) bool { return false },
		})
		s.Suspect(id, nil)
		err := s.Tend(sc)
		unrecorded = s.Unrecorded()
		return err
	}), host.ErrTimeout)
	require.Empty(t, unrecorded)
}

func TestRetentionEndsALoss(t *testing.T) {
	r := newLossRig(newTableRig(t, 1, 1, false, broker.Merge{}))
	r.upload(3)
	r.remove(r.keysWith(lossValue(0))...)
	r.await(health.DataLoss)
	r.configure("retention.ms", "1000")
	r.await("")
}

func TestACoordinatorAndItsLostState(t *testing.T) {
	const group = "the lost group"
	for name, c := range map[string]struct {
		running bool
		want    int64
	}{"it still has the state": {true, 7}, "it has to load the state": {false, -1}} {
		t.Run(name, func(t *testing.T) {
			r := newLossRig(newTableRig(t, 1, 1, false, broker.Merge{}))
			p := r.list[0]
			p.cfg.GroupInitialDelay = time.Millisecond
			join := func() (generation int32) {
				req := kmsg.NewPtrJoinGroupRequest()
				req.Version, req.Group, req.SessionTimeoutMillis, req.ProtocolType = 2, group, 6000, "consumer"
				req.RebalanceTimeoutMillis, req.Protocols = 1000, []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
				require.NoError(t, r.client(p, func(k *client) error {
					resp, err := k.do(req)
					if err != nil {
						return err
					}
					generation = resp.(*kmsg.JoinGroupResponse).Generation
					return answered(resp.(*kmsg.JoinGroupResponse).ErrorCode)
				}))
				return generation
			}
			require.NoError(t, r.client(p, func(k *client) error {
				if err := k.coordinator(group); err != nil {
					return err
				}
				code, err := k.commit(group, testTopic, 7)
				return errors.Join(err, answered(code))
			}))
			before := join()
			r.pass(15 * time.Second)
			r.remove(r.keysWith(group)...)
			if c.running {
				r.pass(time.Minute)
				r.crash()
			} else {
				r.crash()
				r.await(health.DataLoss)
				require.True(t, r.accept().Accepted[0].State)
			}
			r.await("")
			require.NoError(t, r.client(p, func(k *client) error {
				offset, err := k.committed(group, testTopic)
				require.Equal(t, c.want, offset)
				return err
			}))
			require.Greater(t, join(), before)
		})
	}
}

func TestATransactionThatItsCoordinatorLostIsAborted(t *testing.T) {
	for seed := range uint64(2) {
		r := newChangelogRig(t, seed)
		loss, w := newLossRig(r.tableRig), r.writers[1]
		r.put(w)
		r.finish(w, true)
		r.put(w)
		r.pass(2 * time.Second)
		r.append(1, batch.None, tableRecord{value: "later"})
		r.put(r.writers[2]) // so that the partition's checkpoint is in another object
		r.finish(r.writers[2], true)
		r.pass(2 * time.Second)
		loss.remove(loss.keysWith(w.name)...)
		loss.crash()
		loss.await(health.DataLoss)
		r.pass(35 * time.Second)
		loss.accept()
		loss.await("")
		r.pass(20 * time.Second)
		seen, _ := r.consume()
		require.Subset(t, r.committed, seen)
		require.Greater(t, r.stable, slices.Max(slices.Collect(maps.Keys(r.committed))), "nothing hangs")
		r.coordinate(&kmsg.InitProducerIDRequest{Version: 2, TransactionalID: &w.name, TransactionTimeoutMillis: 1000},
			func(resp kmsg.Response) int16 {
				got := resp.(*kmsg.InitProducerIDResponse)
				require.NotEqual(t, w.id, got.ProducerID)
				return got.ErrorCode
			})
	}
}

func TestReadCommittedPassesALostAbortPage(t *testing.T) {
	r := newChangelogRig(t, 0)
	loss, w := newLossRig(r.tableRig), r.writers[1]
	// The 385th abort carries the page of the first 256.
	for _, aborts := range []int{380, 10, 1} {
		r.put(w)
		r.finish(w, true)
		for range aborts {
			r.put(w)
			r.finish(w, false)
		}
		r.append(1, batch.None, tableRecord{value: fmt.Sprintf("after %d aborts", aborts)})
		r.pass(2 * time.Second)
	}
	loss.remove(loss.keysWith("after 10 aborts")...)
	loss.crash()
	loss.await(health.DataLoss)
	for _, x := range loss.accept().Accepted {
		maps.DeleteFunc(r.committed, func(offset int64, _ string) bool {
			return x.Topic == testTopic && x.Partition == 0 && x.From <= offset && offset < x.To
		})
	}
	loss.await("")
	seen, _ := r.consume()
	require.Len(t, seen, 2)
	require.Equal(t, r.committed, seen)
}
