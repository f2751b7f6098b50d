package workload

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
)

// TestTheLedgerExcusesOnlyWhatClientsAllowed audits a disk that has lost value 1 at offset 3 and starts after it.
func TestTheLedgerExcusesOnlyWhatClientsAllowed(t *testing.T) {
	orders, payments, balances := check.Partition{Topic: topicName}, txnPartitions[0], txnPartitions[2]
	deleted := func(offset int64) func(*Crowd) {
		return func(c *Crowd) {
			c.history.Transactions = &check.TxnHistory{Logs: []check.TxnLog{{Partition: payments, Deleted: offset}}}
		}
	}
	keyed := func(first, second check.Outcome, secondKey string) func(*Crowd) {
		write := func(offset int64, v check.Value, key string) []check.TxnWrite {
			return []check.TxnWrite{{Partition: balances, Offset: offset, Values: []check.Value{v}, Keys: []string{key}}}
		}
		return func(c *Crowd) {
			c.history.Transactions = &check.TxnHistory{Txns: []check.Txn{
				{Commit: first, Writes: write(3, 1, "k")}, {Commit: second, Writes: write(5, 2, secondKey)},
			}}
		}
	}
	for _, x := range []struct {
		name      string
		partition check.Partition
		allow     func(*Crowd)
		oracle    string
	}{
		{"no request", orders, func(*Crowd) {}, oracleAudit},
		{"a feature's topic", check.Partition{Topic: "other"}, func(*Crowd) {}, oracleAudit},
		{"removable", check.Partition{Topic: "other"}, func(c *Crowd) { c.removable[1] = true }, ""},
		{"deleted", payments, deleted(4), ""},
		{"the first record that is not deleted", payments, deleted(3), oracleAudit},
		{"aborted", balances, keyed("", "", "k"), ""},
		{"superseded", balances, keyed(check.OK, check.Unknown, "k"), ""},
		{"followed by an aborted record", balances, keyed(check.OK, check.Failed, "k"), oracleAudit},
		{"followed by another key", balances, keyed(check.OK, check.OK, "l"), oracleAudit},
	} {
		t.Run(x.name, func(t *testing.T) {
			c := NewCrowd(&Plan{})
			c.w = sim.New(sim.Config{Seed: 1})
			ledger := c.NewLedger()
			ledger.Acked(&check.Op{Partition: x.partition, Offset: 3, Values: []check.Value{1}})
			x.allow(c)
			ledger.Audit("now", func(fsck.Options) *fsck.Report {
				return &fsck.Report{Streams: []fsck.Stream{{Topic: x.partition.Topic, LogStart: 4}}}
			})
			require.Equal(t, x.oracle, oracleOf(c.w.Err()))
		})
	}
}
