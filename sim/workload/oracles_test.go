package workload

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
)

// TestWhatIsSaidOnlineIsJudged: each oracle that looks on while a world runs, with what it must let pass and what not.
func TestWhatIsSaidOnlineIsJudged(t *testing.T) {
	v := check.ValueOf(2, 7)
	produce := &check.Op{Kind: check.Produce, Partition: check.Partition{Topic: topicName}, Values: []check.Value{v}}
	asked := &check.Op{Kind: check.ListEnd, Call: 50}
	for _, c := range []struct {
		name   string
		does   func(*run)
		oracle string // "" = all is well
	}{
		{"a durable record is acknowledged", func(r *run) {
			r.durable.add(v, 10)
			r.acknowledged(produce)
		}, ""},
		{"a record on no medium is acknowledged", func(r *run) { r.acknowledged(produce) }, oracleAcked},
		{"other damage does not excuse a record on no medium", func(r *run) {
			r.damaged = true
			r.acknowledged(produce)
		}, oracleAcked},
		{"a record from before the WAL was taken over", func(r *run) {
			r.usurped = 20
			r.durable.add(v, 10)
			r.acknowledged(produce)
		}, ""},
		{"a record from after the WAL was taken over", func(r *run) {
			r.usurped = 20
			r.durable.add(v, 30)
			r.acknowledged(produce)
		}, oracleFenced},
		{"an end asked for before the WAL was taken over", func(r *run) {
			r.usurped = 60
			r.vouched(asked)
		}, ""},
		{"an end asked for after the WAL was taken over", func(r *run) {
			r.usurped = 40
			r.vouched(asked)
		}, oracleFenced},
		{"a durable record is uploaded", func(r *run) {
			r.durable.add(v, 10)
			r.uploaded("data/x", appendToken(nil, v, 3))
		}, ""},
		{"a record is uploaded that is on no medium", func(r *run) { r.uploaded("data/x", appendToken(nil, v, 3)) },
			oracleUploaded},
		{"a record becomes durable in a WAL of objects", func(r *run) {
			r.uploaded("wal/x", appendToken(nil, v, 3))
			r.acknowledged(produce)
		}, ""},
		{"two concurrent puts are retried without backoff", func(r *run) {
			for i := range 2 * (stormPuts + 1) {
				r.putting(sim.Call{Op: sim.OpStorePut, Target: fmt.Sprint("data/", i%2)})
			}
		}, oracleStorm},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := &run{putTimes: map[string][]host.Time{}}
			r.w, r.durable = sim.New(sim.Config{Seed: 1}), newDurableSet()
			r.settings = &Settings{}
			r.audits.init(r)
			c.does(r)
			require.Equal(t, c.oracle, oracleOf(r.w.Err()))
		})
	}
}

// TestTheLedgerIsHeldAgainstEveryAudit: what was acknowledged must be found at its offset, each time.
func TestTheLedgerIsHeldAgainstEveryAudit(t *testing.T) {
	l := makeLog([]int{2, 1}, 1)
	acked := &check.Op{Partition: check.Partition{Topic: topicName}, Offset: 1, Values: []check.Value{2}}
	first := fsck.Batch{Topic: topicName, Base: 0, Count: 2, Data: l.raw[:l.at[1]]}
	second := fsck.Batch{Topic: topicName, Base: 2, Count: 1, Data: l.raw[l.at[1]:]}
	moved := makeLog([]int{2}, 50)
	for _, c := range []struct {
		name   string
		audits [][]fsck.Batch
		oracle string
	}{
		{"there", [][]fsck.Batch{{first, second}, {first}}, ""},
		{"never there", [][]fsck.Batch{{second}}, oracleAudit},
		{"gone at the second audit", [][]fsck.Batch{{first, second}, {second}}, oracleAudit},
		{"another value", [][]fsck.Batch{{{Topic: topicName, Base: 0, Count: 2, Data: moved.raw}}}, oracleAudit},
	} {
		t.Run(c.name, func(t *testing.T) {
			said := ""
			ledger := NewLedger(func(oracle, format string, args ...any) {
				if said == "" {
					said = oracle
				}
				t.Log(oracle, fmt.Sprintf(format, args...))
			})
			ledger.Acked(acked)
			for _, batches := range c.audits {
				ledger.Audit("now", func(o fsck.Options) *fsck.Report {
					for _, b := range batches {
						o.Batch(b)
					}
					return &fsck.Report{}
				})
			}
			require.Equal(t, c.oracle, said)
		})
	}
	t.Run("what fsck finds is passed on", func(t *testing.T) {
		said := ""
		ledger := NewLedger(func(oracle, _ string, _ ...any) { said = oracle })
		ledger.Audit("now", func(fsck.Options) *fsck.Report {
			return &fsck.Report{Findings: []fsck.Finding{{Kind: fsck.Leak}}}
		})
		require.Equal(t, "fsck:"+string(fsck.Leak), said)
	})
}
