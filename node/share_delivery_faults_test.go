package node_test

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
)

var shareSeeds = flag.Uint64("share-seeds", 6, "seeds of TestAnAcknowledgedRecordIsNeverRedelivered")

const deliveryLimit = 3

type recordRef struct {
	partition int32
	offset    int64
}

// recordHistory is what the members have seen of one record.
type recordHistory struct {
	finished    bool      // a member sent an accept or a reject
	deliveries  int16     // the highest count seen
	confirmedAt host.Time // when an acknowledgement that ends its deliveries succeeded
	released    int16     // the count of its last confirmed release
	releasedAt  host.Time

	holder      *shareWorker
	leaderEpoch int32
	heldUntil   host.Time
}

// deliveryChecker runs members against every broker and checks what they are told.
type deliveryChecker struct {
	*deliveryRig
	history    map[recordRef]*recordHistory
	violations []string
	calm       bool // members accept everything
	confirmed  int
}

// shareWorker asks one broker for all partitions, whoever leads them, so that it also meets stale leaders.
type shareWorker struct {
	shareClient
	x    *deliveryChecker
	held []heldRecord
}

type heldRecord struct {
	recordRef
	count   int16
	outcome int8 // 0 if the member lets the lock expire
}

func (x *deliveryChecker) violate(ref recordRef, format string, args ...any) {
	x.violations = append(x.violations, fmt.Sprintf("at %v, record %v ", x.w.Now(), ref)+fmt.Sprintf(format, args...))
}

func (x *deliveryChecker) start(member string, at *peer) {
	h := x.clients.Host()
	h.Go(nil, "test.worker", func(sc *host.Scope) {
		w := &shareWorker{x: x}
		w.shareClient = shareClient{r: x.deliveryRig, member: member, k: &client{h: h, sc: sc, to: at.cfg.Listen}}
		for h.Sleep(sc, time.Duration(10+x.rng.IntN(400))*time.Millisecond) == nil {
			if !w.step() || !x.calm && x.rng.IntN(60) == 0 {
				w.disconnect()
			}
		}
	})
}

func (w *shareWorker) disconnect() {
	w.k.close()
	w.k.sent, w.epoch, w.held = nil, 0, nil
	for _, h := range w.x.history {
		if h.holder == w {
			h.holder = nil
		}
	}
}

// decide chooses the outcomes of the held records.
func (w *shareWorker) decide() map[int32][]ackBatch {
	acks := map[int32][]ackBatch{}
	for i := range w.held {
		r, h := &w.held[i], w.x.history[w.held[i].recordRef]
		if r.outcome = ackAccept; !w.x.calm {
			r.outcome = []int8{0, ackRelease, ackRelease, ackReject, ackAccept}[min(4, w.x.rng.IntN(10))]
		}
		if r.outcome == 0 {
			continue
		}
		if h.finished = h.finished || r.outcome != ackRelease; h.holder == w {
			h.holder = nil
		}
		acks[r.partition] = append(acks[r.partition], ackOf(r.offset, r.offset, r.outcome))
	}
	return acks
}

func (w *shareWorker) step() bool {
	rng := w.x.rng
	req := w.fetchRequest(tablePartitions, w.decide())
	req.MaxRecords, req.ShareAcquireMode, req.MaxWaitMillis = 1+rng.Int32N(12), int8(rng.IntN(2)), rng.Int32N(2)*300
	sent, acknowledged := w.k.h.Now(), w.held
	out, err := w.k.do(req)
	if w.held = nil; err != nil || out.(*kmsg.ShareFetchResponse).ErrorCode != 0 {
		return false
	}
	for _, t := range out.(*kmsg.ShareFetchResponse).Topics {
		for _, p := range t.Partitions {
			for _, r := range acknowledged {
				if r.partition == p.Partition && r.outcome != 0 && p.AcknowledgeErrorCode == 0 {
					w.confirm(r)
				}
			}
			w.receive(&p, sent)
		}
	}
	return true
}

func (w *shareWorker) confirm(r heldRecord) {
	h, now := w.x.history[r.recordRef], w.k.h.Now()
	switch {
	case r.outcome == ackRelease && r.count < deliveryLimit:
		h.released, h.releasedAt = max(h.released, r.count), now
	case h.confirmedAt != 0:
		w.x.violate(r.recordRef, "was completed twice")
	default:
		h.confirmedAt = now
		w.x.confirmed++
	}
}

func (w *shareWorker) receive(p *kmsg.ShareFetchResponseTopicPartition, sent host.Time) {
	parsed, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{},
		&kmsg.FetchResponseTopicPartition{RecordBatches: p.Records}, kgo.DefaultDecompressor(), nil)
	for _, a := range p.AcquiredRecords {
		for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
			r := heldRecord{recordRef: recordRef{p.Partition, offset}, count: a.DeliveryCount}
			want := w.x.ledgers[p.Partition].records[offset]
			if !slices.ContainsFunc(parsed.Records,
				func(x *kgo.Record) bool { return x.Offset == offset && string(x.Value) == want.value }) {
				w.x.violate(r.recordRef, "was acquired, but is not in the response")
			}
			w.check(r, p.CurrentLeader.LeaderEpoch, sent)
			w.held = append(w.held, r)
		}
	}
}

// check looks at one delivery. Locks end with their leader, so holders are compared within a leader epoch.
func (w *shareWorker) check(r heldRecord, leaderEpoch int32, sent host.Time) {
	x, now, until := w.x, w.k.h.Now(), sent.Add(deliveryLock*9/10)
	h := x.history[r.recordRef]
	if h == nil {
		h = &recordHistory{}
		x.history[r.recordRef] = h
	}
	switch {
	case h.confirmedAt != 0 && h.confirmedAt < sent:
		x.violate(r.recordRef, "was redelivered after its acknowledgement at %v", h.confirmedAt)
	case r.count > deliveryLimit || h.releasedAt < sent && r.count <= h.released:
		x.violate(r.recordRef, "has delivery count %d after %d confirmed deliveries", r.count, h.released)
	case h.holder != nil && h.leaderEpoch == leaderEpoch && now < min(until, h.heldUntil):
		x.violate(r.recordRef, "is held by %s and %s", h.holder.member, w.member)
	}
	if h.deliveries = max(h.deliveries, r.count); now < until {
		h.holder, h.leaderEpoch, h.heldUntil = w, leaderEpoch, until
	}
}

// moveState asks for every partition of the state topic to move to one node.
func (x *deliveryChecker) moveState(to *peer) {
	meta := to.node.Metadata()
	meta.Read(func(s *metadata.State) {
		topic, _ := s.TopicByName(stateTopic)
		for i, id := range topic.Streams {
			v, _ := s.Partition(topic.ID, int32(i))
			cmd := metadata.NewCommand(&metadatapb.BeginMove{To: &to.id, Stream: id, LeaderEpoch: v.LeaderEpoch})
			to.m.Host().Go(nil, "test.move", func(sc *host.Scope) { _, _ = meta.Propose(sc, cmd) })
		}
	})
}

// disturb injects a fault just after an acknowledgement has succeeded.
func (x *deliveryChecker) disturb(fault int) {
	for limit, before := x.w.Now().Add(time.Second), x.confirmed; x.confirmed == before && x.w.Now() < limit; {
		x.pass(time.Millisecond)
	}
	p := x.list[x.rng.IntN(len(x.list))]
	switch {
	case p.node == nil:
	case fault == 0 || len(x.list) == 1:
		x.kill(p)
	case fault == 1:
		x.kill(p)
		x.pass(6 * time.Second)
	case fault == 2:
		p.m.Pause(5 * time.Second)
		x.pass(8 * time.Second)
	case fault == 3:
		x.moveState(p)
	case fault == 4:
		x.restart(p)
	default:
		x.move(x.rng.Int32N(tablePartitions))
	}
	x.revive()
}

func (x *deliveryChecker) drained() bool {
	offsets := x.offsets()
	return len(offsets) == tablePartitions && !slices.ContainsFunc(offsets, func(o sharedOffset) bool {
		return o.Lag != 0 || o.StartOffset != int64(len(x.ledgers[o.Partition].records))
	})
}

// Odd seeds use the object WAL, and every third pair of seeds a standalone server.
func TestAnAcknowledgedRecordIsNeverRedelivered(t *testing.T) {
	for seed := range *shareSeeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			nodes := []int{3, 3, 1}[seed/2%3]
			x := &deliveryChecker{
				deliveryRig: newDeliveryRig(t, seed, nodes, seed%2 == 1), history: map[recordRef]*recordHistory{},
			}
			x.configureGroup("share.delivery.count.limit", fmt.Sprint(deliveryLimit))
			for i := range 2*nodes + 1 {
				x.start(fmt.Sprint("member-", i), x.list[i%nodes])
			}
			for round := range 14 {
				for range 8 {
					x.write(x.rng.Int32N(tablePartitions))
				}
				x.disturb(round % 7)
				require.Empty(t, x.violations)
			}
			x.calm = true
			for limit := x.w.Now().Add(2 * time.Minute); !x.drained(); x.pass(time.Second) {
				require.Less(t, x.w.Now(), limit, "the group does not catch up: %+v", x.offsets())
			}
			exhausted := 0
			for part := range x.ledgers {
				for offset := range x.ledgers[part].records {
					ref := recordRef{int32(part), int64(offset)}
					if h := x.history[ref]; h == nil || !h.finished && h.deliveries < deliveryLimit {
						x.violate(ref, "was lost: %+v", h)
					} else if !h.finished {
						exhausted++
					}
				}
			}
			require.Empty(t, x.violations)
			require.Greater(t, x.confirmed, len(x.history)/2)
			t.Logf("%d records, %d confirmed, %d at the delivery limit", len(x.history), x.confirmed, exhausted)
			x.requireConsistent()
		})
	}
}
