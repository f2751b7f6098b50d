package workload

import (
	"math"
	"slices"
	"time"

	"github.com/weirmq/weir/check"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/host"
)

const oracleTrim = "online:TrimAllowed"

// trimOracle checks every log start offset that a client sees: each acknowledged record below it was covered by a
// DeleteRecords request, or outside a retention limit while that limit may have been in force. It is nil in runs
// without a trimmer, where the history checker accepts no log start offset but 0.
type trimOracle struct {
	c        *Crowd
	policies []retentionPolicy
	logs     map[int32]*trimmedLog
	batches  map[check.Value]*sentBatch // by first value
}

type retentionPolicy struct {
	ms, bytes    int64
	acknowledged bool      // if not, it may take effect at any later time
	until        host.Time // when a later policy was known to have replaced it
}

type trimmedLog struct {
	batches []*sentBatch
	allowed int64 // the log may start here
}

type sentBatch struct {
	sent  host.Time
	bytes int64 // the most that it can occupy in the log
	end   int64 // offset after it; 0 unless acknowledged
}

func newTrimOracle(c *Crowd) *trimOracle {
	if !slices.ContainsFunc(c.settings.Clients, func(k Client) bool { return k.Role == RoleTrimmer }) {
		return nil
	}
	return &trimOracle{c: c, logs: map[int32]*trimmedLog{}, batches: map[check.Value]*sentBatch{}}
}

func (o *trimOracle) log(p int32) *trimmedLog {
	if o.logs[p] == nil {
		o.logs[p] = &trimmedLog{}
	}
	return o.logs[p]
}

// built notes a batch whose records are stamped with the current time.
func (o *trimOracle) built(op *check.Op, bytes int) {
	if o != nil && op.Topic == topicName {
		b, log := &sentBatch{sent: o.c.w.Now(), bytes: int64(bytes)}, o.log(op.Index)
		o.batches[op.Values[0]], log.batches = b, append(log.batches, b)
	}
}

// recorded takes note of an operation that enters the history.
func (o *trimOracle) recorded(op *check.Op) {
	switch {
	case o == nil:
	case op.Kind == check.Fetch:
		o.observe(op.Index, op.LogStart)
	case op.Kind == check.Produce && op.Outcome == check.OK:
		o.batches[op.Values[0]].end = op.Offset + int64(len(op.Values))
	case op.Kind == check.Produce && op.Outcome == check.Failed:
		o.batches[op.Values[0]].bytes = 0
	}
}

func (o *trimOracle) allowDeletion(p int32, offset int64) {
	o.log(p).allowed = max(o.log(p).allowed, offset)
}

func (o *trimOracle) allowRetention(ms, bytes int64) {
	o.policies = append(o.policies, retentionPolicy{ms: ms, bytes: bytes, until: math.MaxInt64})
}

// retentionAcknowledged notes that the newest policy has replaced those acknowledged before it.
func (o *trimOracle) retentionAcknowledged() {
	for i := range o.policies {
		if p := &o.policies[i]; p.acknowledged {
			p.until = min(p.until, o.c.w.Now())
		}
	}
	o.policies[len(o.policies)-1].acknowledged = true
}

// observe fails the run unless partition p may start at offset start by now.
func (o *trimOracle) observe(p int32, start int64) {
	log := o.log(p)
	if start <= log.allowed {
		return
	}
	for _, b := range log.batches {
		expires := func(policy retentionPolicy) bool { return o.expires(log, b, policy) }
		if log.allowed < b.end && b.end <= start && !slices.ContainsFunc(o.policies, expires) {
			o.c.fail(oracleTrim, "%s/%d starts at offset %d, but the batch sent at %v that ends at %d is within every "+
				"retention limit: %+v", topicName, p, start, b.sent, b.end, o.policies)
			return
		}
	}
	log.allowed = start
}

func (o *trimOracle) expires(log *trimmedLog, b *sentBatch, p retentionPolicy) bool {
	at := min(p.until, o.c.w.Now())
	if b.sent > at {
		return false
	}
	if p.ms >= 0 && (at.Sub(b.sent) >= time.Duration(p.ms)*time.Millisecond || o.clocksDisagree()) {
		return true
	}
	newer := int64(0)
	for _, x := range log.batches {
		if x.sent <= at && (x.end == 0 || x.end > b.end) {
			newer += x.bytes
		}
	}
	return p.bytes >= 0 && newer >= p.bytes
}

func (o *trimOracle) clocksDisagree() bool {
	kinds := []fault.Kind{fault.ClockSkew, fault.ClockDrift, fault.ClockStep, fault.ClockStrobe, fault.ClockFreeze}
	return slices.ContainsFunc(kinds, func(k fault.Kind) bool { return o.c.fired(k) > 0 })
}

// explain checks the start of a log that was read back, and tells the history checker what may be missing below it.
func (o *trimOracle) explain(log *check.Log) {
	if o != nil && log.Start > 0 {
		o.observe(log.Index, log.Start)
		log.Deleted = []check.Span{{To: o.log(log.Index).allowed}}
	}
}

// prepare adapts the history and its minimum counts to a run with a trimmer.
func (o *trimOracle) prepare(h *check.History, least *check.Counts) {
	if o == nil {
		return
	}
	least.FinalRecords, least.Linearized = min(least.FinalRecords, 1), min(least.Linearized, 1)
	if !h.OldMarks {
		return
	}
	// A former owner with a faulty clock may serve reads, and does not know of its successor's trims.
	for i := range h.Ops {
		switch op := &h.Ops[i]; op.Kind {
		case check.Fetch:
			op.LogStart = check.NoMark
		case check.DeleteRecords:
			op.Outcome, op.Return = check.Unknown, check.NoReturn
		}
	}
}
