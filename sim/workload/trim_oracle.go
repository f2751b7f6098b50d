package workload

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

const oracleTrim = "online:TrimAllowed"

// WorkExpired counts the batches of Topic that retention deleted.
const WorkExpired = "batches deleted by retention"

// trimOracle checks every log start offset that a client sees: each acknowledged record below it was covered by a
// DeleteRecords request, or outside a retention limit while that limit may have been in force. It is nil in runs
// without a trimmer, where the history checker accepts no log start offset but 0.
type trimOracle struct {
	c        *Crowd
	policies []*retentionPolicy
	logs     map[int32]*trimmedLog
	batches  map[check.Value]*sentBatch // by first value

	deletionUnanswered bool // a DeleteRecords request may still take effect
}

type retentionPolicy struct {
	ms, bytes    int64
	sent         host.Time
	acknowledged bool
	abandoned    host.Time // when its client gave up; the request may take effect later
	until        host.Time // when a later policy was known to have replaced it; 0 if it excuses nothing
}

type trimmedLog struct {
	batches []*sentBatch
	allowed int64 // the log may start here
}

type sentBatch struct {
	sent    host.Time
	stamped host.Time // its timestamp, on the world's clock
	bytes   int64     // the most that it can occupy in the log
	records int64
	first   check.Value
	once    bool  // its outcome is unknown, and it was sent only once
	end     int64 // offset after it; 0 unless acknowledged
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

// built notes a batch whose records have the given timestamp.
func (o *trimOracle) built(op *check.Op, bytes int, timestamp time.Time) {
	if o == nil || op.Topic != topicName {
		return
	}
	now, log := o.c.w.Now(), o.log(op.Index)
	b := &sentBatch{sent: now, bytes: int64(bytes), records: int64(len(op.Values)), first: op.Values[0]}
	b.stamped = now.Add(timestamp.Truncate(time.Millisecond).Sub(o.c.w.Wall()))
	o.batches[op.Values[0]] = b
	log.batches = append(log.batches, b)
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
	case op.Kind == check.Produce:
		o.batches[op.Values[0]].once = op.Attempts == 1
	}
}

func (o *trimOracle) allowDeletion(p int32, offset int64) {
	o.log(p).allowed = max(o.log(p).allowed, offset)
}

func (o *trimOracle) allowRetention(ms, bytes int64) *retentionPolicy {
	p := &retentionPolicy{ms: ms, bytes: bytes, sent: o.c.w.Now(), until: math.MaxInt64}
	o.policies = append(o.policies, p)
	return p
}

// retentionAcknowledged notes that a policy has replaced those that cannot take effect after it: the acknowledged ones,
// and those whose requests died with a standalone server.
func (o *trimOracle) retentionAcknowledged(newest *retentionPolicy) {
	for _, p := range o.policies {
		died := p.abandoned > 0 && p.abandoned < o.c.killedAt && o.c.killedAt < newest.sent
		if p.acknowledged || died {
			p.until = min(p.until, o.c.w.Now())
		}
	}
	newest.acknowledged = true
}

// closeReplaced notes how far the logs were trimmed when a policy had just been acknowledged. Metadata orders trims and
// settings, so from here on the policies that it replaced excuse nothing.
func (o *trimOracle) closeReplaced(s *metadata.State) {
	topic, _ := s.TopicByName(topicName)
	for i := range int32(len(topic.Streams)) {
		p, _ := s.Partition(topic.ID, i)
		o.observe(i, p.LogStart)
	}
	for _, p := range o.policies {
		if p.until != math.MaxInt64 {
			p.until = 0
		}
	}
}

// mayChangeLater reports whether a request without a response can still delete records.
func (o *trimOracle) mayChangeLater() bool {
	return o.deletionUnanswered || slices.ContainsFunc(o.policies, func(p *retentionPolicy) bool {
		return !p.acknowledged && p.until == math.MaxInt64
	})
}

// observe fails the run unless partition p may start at offset start by now.
func (o *trimOracle) observe(p int32, start int64) {
	log := o.log(p)
	if start <= log.allowed {
		return
	}
	for _, b := range log.batches {
		if b.end <= log.allowed || b.end-b.records >= start {
			continue
		}
		if !slices.ContainsFunc(o.policies, func(policy *retentionPolicy) bool { return o.expires(log, b, policy) }) {
			o.c.fail(oracleTrim, "%s/%d starts at offset %d, but the batch sent at %v that ends at %d is within every "+
				"retention limit:%s", topicName, p, start, b.sent.Sub(0), b.end, o.describePolicies())
			return
		}
		o.c.exercised.Add(WorkExpired, 1)
	}
	log.allowed = start
}

func (o *trimOracle) describePolicies() (text string) {
	for _, p := range o.policies {
		text += fmt.Sprintf(" %+v", *p)
	}
	return text
}

func (o *trimOracle) expires(log *trimmedLog, b *sentBatch, p *retentionPolicy) bool {
	at := min(p.until, o.c.w.Now())
	if b.sent > at {
		return false
	}
	age := at.Sub(b.stamped) + o.c.brokerClockError(max(b.sent, p.sent)).Ahead
	if p.ms >= 0 && age >= time.Duration(p.ms)*time.Millisecond {
		return true
	}
	newer := int64(0)
	for _, x := range log.batches {
		if x.sent <= at && o.mayFollow(x, b) {
			newer += x.bytes
		}
	}
	return p.bytes >= 0 && newer >= p.bytes
}

// mayFollow reports whether x can be in the log after b. The simulated disks tell whether a batch without a response
// was stored, and whether that was before b was sent.
func (o *trimOracle) mayFollow(x, b *sentBatch) bool {
	if x.end > 0 {
		return x.end > b.end
	}
	stored := o.c.durable.at(x.first)
	return stored > 0 && (!x.once || stored >= b.sent)
}

// mustExpire returns the least log start offset that a size limit requires. Without one, every record must go.
func (o *trimOracle) mustExpire(p int32, limit int64) (start int64) {
	batches := slices.Clone(o.log(p).batches)
	slices.SortStableFunc(batches, func(a, b *sentBatch) int { return cmp.Compare(b.end, a.end) })
	room := limit + limit/8 // and one batch, as docs/use/topics.md allows
	for _, b := range batches {
		if room < 0 {
			return b.end
		}
		room -= b.bytes
	}
	return 0
}

// explain checks the start of a log that was read back, and tells the history checker what may be missing below it.
func (o *trimOracle) explain(log *check.Log) {
	if o != nil && log.Start > 0 {
		o.observe(log.Index, log.Start)
		log.Deleted = []check.Span{{To: o.log(log.Index).allowed}}
	}
}

// lowerCounts adapts the minimum counts of a history to a run with a trimmer.
func (o *trimOracle) lowerCounts(least *check.Counts) {
	if o != nil {
		least.FinalRecords = min(least.FinalRecords, 1)
		least.Linearized = min(least.Linearized, 1)
	}
}
