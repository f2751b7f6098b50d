package workload

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/sim/check"
)

// In the retention workload, a client changes both retention limits and sends DeleteRecords. Each deleted batch must
// have been named by a request, or have been outside a limit that had not been replaced. After the faults, the expired
// batches must leave.

const (
	oracleRetention        = "liveness:Retention"
	trimmerID              = 95
	earliestTime           = -2 // asks ListOffsets for the log start offset
	codeUnsupportedVersion = 35 // the feature level is not raised yet
	// trimSettle is longer than a broker works on a DeleteRecords or IncrementalAlterConfigs request.
	trimSettle = 12 * time.Second
)

// DrawTrimmer adds, in some runs, a client that deletes records and changes the retention of the judged topic. Runs
// that destroy the only copy of records get none: their oracles expect every log to start at offset 0.
func (s *Settings) DrawTrimmer(rng *rand.Rand) {
	if rng.IntN(5) < 2 && !s.corruptsOnlyCopy() {
		s.Clients = append(s.Clients, Client{ID: trimmerID, Role: RoleTrimmer, Machine: coreClients,
			Think: between(rng, 200*time.Millisecond, 2*time.Second), Hasty: rng.IntN(2), Trims: rng.IntN(3) > 0})
		s.checkOften(rng)
	}
}

// checkOften makes retention and compaction run several times within one limit, in two runs of three.
func (s *Settings) checkOften(rng *rand.Rand) {
	if rng.IntN(3) > 0 {
		s.Node.CollectEvery = min(s.Node.CollectEvery, 400*time.Millisecond)
	}
}

func (s *Settings) corruptsOnlyCopy() bool {
	rots := s.Cluster != nil && slices.ContainsFunc(s.Cluster.Strikes, func(x Strike) bool { return x.Kind == StrikeRot })
	return s.Beyond != nil || len(s.Ring) > 0 || rots
}

func (d *drawer) trim() Op {
	// Limits must outlast a few checks to take effect, and DeleteRecords can hide what they do.
	if d.upTo(3*time.Second).Sub(0) > d.c.Think {
		if !d.c.Trims {
			return Op{Kind: OpListEnd, Partition: d.partition(), Patience: requestTimeout}
		}
		return Op{Kind: OpDeleteRecords, Partition: d.partition(), Patience: d.patience(),
			Keep: pick(d.rng, 0, d.rng.Int64N(10), d.rng.Int64N(300))}
	}
	// The limits of an unanswered request excuse deletions for long, so this one is seldom hasty.
	return Op{Kind: OpSetRetention, Patience: pick(d.rng, requestTimeout, requestTimeout, d.patience()),
		RetentionMs:    pick(d.rng, -1, d.rng.Int64N(500), d.rng.Int64N(3000), d.rng.Int64N(8000)),
		RetentionBytes: pick(d.rng, -1, -1, -1, d.rng.Int64N(8<<10), d.rng.Int64N(256<<10))}
}

// raceStalledTrim has the trimmer lift the limits while a broker is stalled with a trim that it decided under them.
func (a *actor) raceStalledTrim(sc *host.Scope) {
	if a.role == RoleTrimmer && a.c.aimer.stalledIn(window.TrimDecided) {
		_ = a.setRetention(sc, -1, -1) // the oracle allows for an unknown outcome
	}
}

// deleteRecords deletes all but the last o.Keep records of a partition.
func (a *actor) deleteRecords(sc *host.Scope, o *Op) {
	end, err := a.sendListOffsets(sc, topicName, o.Partition, -1)
	if err != nil || end.ErrorCode != 0 {
		return
	}
	op := a.begin(check.DeleteRecords, o.Partition)
	op.Offset = max(end.Offset-o.Keep, 0)
	a.c.trims.allowDeletion(o.Partition, op.Offset)
	resp, err := a.wire.do(sc, deleteRecordsRequest(op.Partition, op.Offset))
	if err != nil {
		a.c.trims.deletionUnanswered = true
		a.record(op, check.Unknown)
		return
	}
	got := resp.(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0]
	switch {
	case got.ErrorCode == 0 && got.LowWatermark >= op.Offset:
		op.Offset = got.LowWatermark
		a.c.trims.observe(o.Partition, op.Offset)
		a.record(op, check.OK)
	case slices.Contains([]int16{codeNotLeader, codeTimedOut, codeStorage, codeUnsupportedVersion}, got.ErrorCode):
		a.c.trims.deletionUnanswered = true
		a.record(op, check.Unknown)
	default:
		a.c.fail(oracleAnswer, "DeleteRecords of %s to offset %d: code %d, low watermark %d", op.Partition, op.Offset,
			got.ErrorCode, got.LowWatermark)
	}
}

func deleteRecordsRequest(p check.Partition, offset int64) *kmsg.DeleteRecordsRequest {
	return &kmsg.DeleteRecordsRequest{Version: int16(offset % 3), TimeoutMillis: 2000,
		Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: p.Topic,
			Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: p.Index, Offset: offset}}}},
	}
}

// alterTopic changes settings of a topic and returns the response's error code.
func (a *actor) alterTopic(
	sc *host.Scope, topic string, settings ...kmsg.CreateTopicsRequestTopicConfig,
) (int16, error) {
	resource := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
	}
	for _, s := range settings {
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: s.Name, Value: s.Value})
	}
	resp, err := a.wire.do(sc, &kmsg.IncrementalAlterConfigsRequest{
		Version: int16(len(*settings[0].Value) % 2), Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource},
	})
	if err != nil {
		return 0, err
	}
	return resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode, nil
}

// setRetention sets both limits of the judged topic.
func (a *actor) setRetention(sc *host.Scope, ms, bytes int64) error {
	policy := a.c.trims.allowRetention(ms, bytes)
	code, err := a.alterTopic(sc, topicName, setting("retention.ms", strconv.FormatInt(ms, 10)),
		setting("retention.bytes", strconv.FormatInt(bytes, 10)))
	switch {
	case errors.Is(err, errNotSent):
		policy.until = 0
	case err != nil:
		policy.abandoned = a.c.w.Now()
	case code == 0:
		a.c.trims.retentionAcknowledged(policy)
		if a.c.metadata != nil && !a.c.ending(a.wire.line.broker()) { // else no running node need have the change yet
			a.c.metadata(a.c.trims.closeReplaced)
		}
	case code == codeTimedOut:
		policy.abandoned = a.c.w.Now()
		return fmt.Errorf("set the retention: code %d", code)
	default:
		a.c.fail(oracleAnswer, "IncrementalAlterConfigs: unexpected error code %d", code)
	}
	return err
}

// requireRetention sets limits once the faults have ended.
func (c *Crowd) requireRetention(ms, bytes int64) error {
	return c.eventually("set the retention", func(a *actor, sc *host.Scope) error { return a.setRetention(sc, ms, bytes) })
}

// resetPosition moves a reader whose fetch was out of range to the log start offset, which must be above it.
func (a *actor) resetPosition(sc *host.Scope, p int32, fetchedAt int64) {
	start, err := a.sendListOffsets(sc, topicName, p, earliestTime)
	if err != nil || start.ErrorCode != 0 {
		return
	}
	if start.Offset > a.positions[p] {
		a.c.trims.observe(p, start.Offset)
		a.positions[p] = start.Offset
		a.assign(p)
	} else if !a.c.history.MayBeStale(fetchedAt, a.now()) {
		a.c.fail(oracleAnswer, "offset %d of %s/%d was out of range, but the log starts at %d", a.positions[p],
			topicName, p, start.Offset)
	}
}

// stopTrimming turns retention off for the read-back, and again once no earlier request can take effect.
func (c *Crowd) stopTrimming() error {
	if c.trims == nil {
		return nil
	}
	if err := c.requireRetention(-1, -1); err != nil {
		return err
	}
	if c.trims.mayChangeLater() {
		if err := c.w.RunUntil(c.w.Now().Add(trimSettle)); err != nil {
			return err
		}
	}
	return c.requireRetention(-1, -1)
}

// expireRecords requires that retention deletes what is outside a limit: in half of the runs every record by its age,
// and in the others all but the newest by their size. It follows the last read-back, which needs them.
func (c *Crowd) expireRecords() error {
	if c.trims == nil {
		return nil
	}
	ms, bytes := int64(-1), int64(16<<10)
	if c.plan.Seed%2 == 0 {
		ms, bytes = 100, -1
	}
	if err := c.requireRetention(ms, bytes); err != nil {
		return err
	}
	for p := range c.partitions() {
		want := c.trims.mustExpire(p, bytes)
		err := c.eventually(fmt.Sprintf("expire the records of %s/%d", topicName, p), func(a *actor, sc *host.Scope) error {
			start, err := a.sendListOffsets(sc, topicName, p, earliestTime)
			if err != nil || start.ErrorCode != 0 {
				return fmt.Errorf("list the log start offset: code %d, %w", code(start), err)
			}
			c.trims.observe(p, start.Offset)
			if start.Offset < want {
				return fmt.Errorf("the log starts at offset %d, not at %d (retention.ms=%d, retention.bytes=%d)",
					start.Offset, want, ms, bytes)
			}
			return nil
		})
		if timedOut, ok := errors.AsType[*OracleError](err); ok && timedOut.Oracle == oracleLiveness {
			timedOut.Oracle = oracleRetention
		}
		if err != nil {
			return err
		}
	}
	return c.requireRetention(-1, -1)
}
