package workload

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/spec"
)

// Once a core seed has read what a corruption has left, its operator accepts the loss, and the same clients go on for a
// calm period. liveness:Service and online:State apply as before. The offsets then have a gap of billions, which a
// check.Log cannot hold, so readback takes the place of the history's checkers. Every record that a client was shown at
// any time is at its offset, or was reported as lost and has left that offset empty. The records, taken without their
// gaps, obey the specification's rules for batches. And every partition accepts and serves a new record.

// WorkServedAfterLoss counts the partitions that served their clients again after an operator had accepted their loss.
const WorkServedAfterLoss = "partitions served after an accepted loss"

// GoOnAfterLoss runs the clients again, after the operator has accepted the loss of some partitions. The
// settings must have a calm period.
func GoOnAfterLoss(c *Crowd, lost []check.Partition) error {
	before, began := c.history, c.began
	defer func() {
		c.history = before
		c.began = began
		c.sealed = true
	}()
	c.history = check.History{}
	c.began = c.w.Now()
	c.sealed = false
	c.over = false
	c.acceptedLosses = lost
	for _, o := range c.stateJudge.offsets {
		if slices.Contains(lost, c.logOfGroup(o.Group)) {
			o.told.Lose()
		}
	}
	calm := Calm{Settle: c.settings.Calms[0].Settle}
	c.planCalms(calm)
	for _, a := range c.actors {
		a.resume()
	}
	if err := c.w.RunUntil(c.began.Add(calm.End())); err != nil {
		return err
	}
	if err := c.finishWork(); err != nil {
		return err
	}
	if err := c.progress(); err != nil {
		return err
	}
	for i := range before.Logs {
		if err := c.readAcrossLoss(&before.Logs[i], before.Ops); err != nil {
			return err
		}
	}
	c.exercised.Add(WorkServedAfterLoss, len(lost))
	return nil
}

// logOfGroup returns the partition that stores a group's offsets.
func (c *Crowd) logOfGroup(group string) check.Partition {
	partitions := 1
	c.metadata(func(s *metadata.State) {
		topic, _ := s.TopicByName(offsetsTopic)
		partitions = max(1, len(topic.Streams))
	})
	hash := crc32.Checksum([]byte(group), crc32.MakeTable(crc32.Castagnoli))
	return check.Partition{Topic: offsetsTopic, Index: int32(hash % uint32(partitions))}
}

// resume has a client do its operations again, with all that it knew.
func (a *actor) resume() {
	a.atLoss = producerEpoch{a.producerID, a.epoch}
	if a.far {
		a.c.away++
	} else {
		a.c.running++
	}
	a.h.Go(nil, "client."+string(a.role), a.loop)
}

// readAcrossLoss compares a partition with what clients were shown. left is how it read before the loss was accepted,
// and earlier are the operations until then.
func (c *Crowd) readAcrossLoss(left *check.Log, earlier []check.Op) error {
	var stored map[int64]check.Value
	err := c.eventually("read "+left.String()+" across its loss", func(a *actor, sc *host.Scope) (err error) {
		stored, err = a.readSparse(sc, left.Partition)
		return err
	})
	if err != nil {
		return err
	}
	ops := slices.Concat(earlier, c.history.Ops)
	if v := judgeBatches(left.Partition, stored, ops); v != nil {
		return blame(oracleReadBack, "%s after the accepted loss, with offsets counted without gaps: %w", left.Partition, v)
	}
	for i, op := range ops {
		if op.Partition != left.Partition || op.Outcome != check.OK {
			continue
		}
		shown := slices.Clone(op.Records)
		for j, v := range op.Values {
			shown = append(shown, check.Record{Offset: op.Offset + int64(j), Value: v})
		}
		for _, r := range shown {
			covers := func(s check.Span) bool { return s.From <= r.Offset && r.Offset < s.To }
			isLost := i < len(earlier) && slices.ContainsFunc(left.Offline, covers)
			if found := stored[r.Offset]; found != r.Value && (found != 0 || !isLost) {
				return blame(oracleReadBack, "client %d was shown %s at offset %d of %s, which has %s after the accepted loss",
					op.Client, r.Value, r.Offset, left.Partition, found)
			}
		}
	}
	return nil
}

// judgeBatches applies the rules that depend only on the order of a partition's records.
func judgeBatches(p check.Partition, stored map[int64]check.Value, ops []check.Op) *spec.Violation {
	var values []spec.Value
	for _, offset := range slices.Sorted(maps.Keys(stored)) {
		values = append(values, spec.Value(stored[offset]))
	}
	log := spec.NewLog(0, values, nil)
	sent := map[spec.Value]bool{}
	for i := range ops {
		op := &ops[i]
		if op.Kind != check.Produce || op.Partition != p {
			continue
		}
		var batch []spec.Value
		for _, v := range op.Values {
			batch = append(batch, spec.Value(v))
			sent[spec.Value(v)] = true
		}
		v := cmp.Or(log.Sent(batch, op.Attempts, op.Idempotent), log.Unanswered(batch))
		if op.Outcome == check.Failed {
			v = log.Refused(batch)
		}
		if v != nil {
			return v
		}
	}
	return cmp.Or(log.Origins(func(v spec.Value) bool { return sent[v] })...)
}

// readSparse reads a partition from offset 0 to its high watermark.
func (a *actor) readSparse(sc *host.Scope, p check.Partition) (map[int64]check.Value, error) {
	stored := map[int64]check.Value{}
	for at := int64(0); ; {
		part, err := a.sendFetch(sc, p.Topic, p.Index, at, readBackBytes, 100)
		if err != nil {
			return nil, err
		}
		if part.ErrorCode == 0 && at >= part.HighWatermark {
			return stored, nil
		}
		if len(part.RecordBatches) == 0 {
			return nil, fmt.Errorf("the fetch at offset %d returned no batch, and the error code %d", at, part.ErrorCode)
		}
		for data := part.RecordBatches; len(data) > 0; {
			b, err := batch.Parse(data)
			if err != nil {
				return nil, err
			}
			records, err := a.c.batches.readOne(data[:b.Size()]) // none in the batch that stands for a gap
			if err != nil {
				return nil, err
			}
			for _, r := range records {
				stored[r.Offset] = r.Value
			}
			at = b.NextOffset()
			data = data[b.Size():]
		}
	}
}
