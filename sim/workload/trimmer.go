package workload

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/check"
	"github.com/weirmq/weir/host"
)

const (
	trimmerID              = 95
	earliestTime           = -2 // asks ListOffsets for the log start offset
	codeUnsupportedVersion = 35 // the feature level is not raised yet
	// trimSettle is longer than a broker works on a DeleteRecords or IncrementalAlterConfigs request.
	trimSettle = 12 * time.Second
)

// DrawTrimmer adds, in some runs, a client that deletes records and changes the retention of the judged topic. Runs
// that destroy the only copy of records get none: their oracles expect every log to start at offset 0.
func (s *Settings) DrawTrimmer(rng *rand.Rand) {
	if rng.IntN(3) == 0 && !s.corruptsOnlyCopy() {
		s.Clients = append(s.Clients, Client{ID: trimmerID, Role: RoleTrimmer, Machine: coreClients,
			Think: between(rng, 200*time.Millisecond, 2*time.Second), Hasty: rng.IntN(2)})
	}
}

func (s *Settings) corruptsOnlyCopy() bool {
	rots := s.Cluster != nil && slices.ContainsFunc(s.Cluster.Strikes, func(x Strike) bool { return x.Kind == StrikeRot })
	return s.Beyond != nil || len(s.Ring) > 0 || rots
}

func (d *drawer) trim() Op {
	if d.oneIn(2) {
		return Op{Kind: OpDeleteRecords, Partition: d.partition(), Patience: d.patience(),
			Keep: pick(d.rng, 0, d.rng.Int64N(10), d.rng.Int64N(300))}
	}
	return Op{Kind: OpSetRetention, Patience: d.patience(),
		RetentionMs:    pick(d.rng, -1, d.rng.Int64N(500), d.rng.Int64N(8000)),
		RetentionBytes: pick(d.rng, -1, -1, d.rng.Int64N(8<<10), d.rng.Int64N(256<<10))}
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
	resp, err := a.wire.do(sc, &kmsg.DeleteRecordsRequest{
		Version: int16(op.Offset % 3), TimeoutMillis: 2000,
		Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: topicName,
			Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: o.Partition, Offset: op.Offset}}}},
	})
	if err != nil {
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
		a.record(op, check.Unknown)
	default:
		a.c.fail(oracleAnswer, "DeleteRecords of %s to offset %d: code %d, low watermark %d", op.Partition, op.Offset,
			got.ErrorCode, got.LowWatermark)
	}
}

// setRetention sets both limits of the judged topic.
func (a *actor) setRetention(sc *host.Scope, ms, bytes int64) error {
	a.c.trims.allowRetention(ms, bytes)
	resp, err := a.wire.do(sc, &kmsg.IncrementalAlterConfigsRequest{
		Version: int16(ms & 1),
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topicName,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: "retention.ms", Value: kmsg.StringPtr(strconv.FormatInt(ms, 10))},
				{Name: "retention.bytes", Value: kmsg.StringPtr(strconv.FormatInt(bytes, 10))},
			},
		}},
	})
	if err != nil {
		return err
	}
	switch code := resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode; code {
	case 0, codeUnsupportedVersion:
		a.c.trims.retentionAcknowledged()
	case codeTimedOut:
		return fmt.Errorf("set the retention: code %d", code)
	default:
		a.c.fail(oracleAnswer, "IncrementalAlterConfigs: unexpected error code %d", code)
	}
	return nil
}

// resetPosition moves a reader whose fetch was out of range to the log start offset, which must be above it.
func (a *actor) resetPosition(sc *host.Scope, p int32) {
	start, err := a.sendListOffsets(sc, topicName, p, earliestTime)
	if err != nil || start.ErrorCode != 0 {
		return
	}
	if start.Offset > a.positions[p] {
		a.c.trims.observe(p, start.Offset)
		a.positions[p] = start.Offset
		a.assign(p)
	} else if !a.c.history.OldMarks {
		a.c.fail(oracleAnswer, "offset %d of %s/%d was out of range, but the log starts at %d", a.positions[p],
			topicName, p, start.Offset)
	}
}

// stopTrimming turns retention off for the read-back, and again once no earlier request can take effect.
func (c *Crowd) stopTrimming() error {
	if c.trims == nil {
		return nil
	}
	off := func(a *actor, sc *host.Scope) error { return a.setRetention(sc, -1, -1) }
	if err := c.eventually("turn retention off", off); err != nil {
		return err
	}
	if err := c.w.RunUntil(c.w.Now().Add(trimSettle)); err != nil {
		return err
	}
	return c.eventually("turn retention off again", off)
}
