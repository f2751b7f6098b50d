package workload

import (
	"fmt"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/internal/faultlog"
)

// The oracles that a Feature shares with the others.
const (
	OracleAcked      = oracleAcked
	OracleAnswer     = oracleAnswer
	OracleCompaction = oracleCompaction
)

const (
	// RequestTimeout is how long a patient client waits for a response.
	RequestTimeout = requestTimeout
	// CompactionTimeout is how long compaction may take after the faults.
	CompactionTimeout = compactionTakes
)

// Env is the run as a Feature sees it. Only the world's tasks and the goroutine that runs the world may use it.
type Env struct{ c *Crowd }

// World returns the current world. A restore drill replaces it.
func (e Env) World() *sim.World { return e.c.w }

// Seed returns the seed of the run.
func (e Env) Seed() uint64 { return e.c.plan.Seed }

// Settings returns the settings of the run.
func (e Env) Settings() *Settings { return e.c.settings }

// Histories returns the histories that are checked after the run. A feature sets its own.
func (e Env) Histories() *check.Features { return &e.c.history.Features }

// Faults returns the record of the faults so far.
func (e Env) Faults() *faultlog.Log { return e.c.faultLog }

// ClientsFinished reports whether the clients are to begin no more operations.
func (e Env) ClientsFinished() bool { return e.c.over }

// IsCluster reports whether the run has several nodes.
func (e Env) IsCluster() bool { return e.c.lead != nil }

// Brokers returns the machines that clients ask first.
func (e Env) Brokers() (machines []string) {
	if !e.IsCluster() {
		return []string{nodeMachine}
	}
	for _, addr := range e.c.lead {
		machines = append(machines, machineOf(addr))
	}
	return machines
}

// BootedAt returns when a node last started on a machine.
func (e Env) BootedAt(machine string) host.Time { return e.c.boots[machine] }

// ViewMetadata calls view with the newest metadata that any node has, if the topology shows it.
func (e Env) ViewMetadata(view func(*metadata.State)) {
	if e.c.metadata != nil {
		e.c.metadata(view)
	}
}

// WallOffset returns how far the wall clocks of all nodes were set ahead after the faults.
func (e Env) WallOffset() time.Duration { return e.c.wallOffset }

// BrokerClockError bounds the clock errors of all nodes, from a time on.
func (e Env) BrokerClockError(since host.Time) sim.ClockError { return e.c.brokerClockError(since) }

// Acknowledged tells the online checkers and the audits of a value that some broker has acknowledged.
func (e Env) Acknowledged(p check.Partition, offset int64, v check.Value) {
	e.c.answerer = ""
	e.c.acked(&check.Op{Partition: p, Offset: offset, Values: []check.Value{v}})
}

// IsDurable reports whether a value has been on a synced medium.
func (e Env) IsDurable(v check.Value) bool { return e.c.durable.at(v) != 0 }

// CountCopies returns a function that tells how often a value has become durable since this call.
func (e Env) CountCopies(v check.Value) func() int {
	e.c.durable.writes[v] = 0
	return func() int { return e.c.durable.writes[v] }
}

// IsLost reports whether an offset was lost with an object that the run has destroyed.
func (e Env) IsLost(p check.Partition, offset int64) bool {
	return e.c.lostOffsets != nil && e.c.lostOffsets(p, offset)
}

// AuditByValue has the audits and the restore drills look for the messages of a store.
func (e Env) AuditByValue(store MessageStore) { e.c.messages = store }

// Count adds to a name in Result.Work.
func (e Env) Count(work string, n int) { e.c.exercised.Add(work, n) }

// Note adds a line of a client to the story of a recorded run.
func (e Env) Note(client int, text string) { e.c.transcript.note(fmt.Sprint("sim-", client), text) }

// Fail ends the run with the finding of an oracle.
func (e Env) Fail(oracle, format string, args ...any) { e.c.fail(oracle, format, args...) }

// Eventually repeats an attempt with fresh clients until it succeeds. It fails if the time to settle runs out.
func (e Env) Eventually(what string, attempt func(*KafkaClient) error) error {
	return e.c.eventually(what, func(a *actor, sc *host.Scope) error { return attempt(newKafkaClient(a, sc)) })
}

// AppendToken appends the bytes by which the checkers recognize a value, and pad bytes of padding.
func AppendToken(dst []byte, v check.Value, pad int) []byte { return appendToken(dst, v, pad) }

// TextToken is AppendToken for protocols whose messages are text.
func TextToken(v check.Value, pad int) string { return textToken(v, pad) }

// ParseToken returns the value that b begins with.
func ParseToken(b []byte) (check.Value, bool) { return parseToken(b) }

// Compress returns a record batch with its records compressed.
func Compress(batch []byte, codec int8) []byte { return compress(batch, codec) }
