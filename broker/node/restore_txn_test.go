package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/node"
)

// transactor is a producer on partition 0 of testTopic. With bump it uses transaction version 2.
type transactor struct {
	*rig
	name string
	bump bool
	batch.Options
}

// ask repeats a request while its coordinator is loading or busy, and returns the last error code.
func (r *rig) ask(req kmsg.Request, code func(kmsg.Response) int16) (last int16) {
	r.client(func(c *client) error {
		return c.retry(func() (int16, error) {
			resp, err := c.do(req)
			if err != nil {
				return 0, err
			}
			last = code(resp)
			if last == kerr.ConcurrentTransactions.Code || kerr.IsRetriable(kerr.ErrorForCode(last)) {
				return last, nil
			}
			return 0, nil
		})
	})
	return last
}

func (r *rig) newTransactor(name string, bump bool) *transactor {
	w := &transactor{rig: r, name: name, bump: bump, ProducerID: -1, ProducerEpoch: -1}
	require.Zero(r.t, r.ask(&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: name, CoordinatorType: 1},
		func(resp kmsg.Response) int16 { return resp.(*kmsg.FindCoordinatorResponse).ErrorCode }))
	w.initialize()
	return w
}

func (w *transactor) become(id int64, epoch int16) {
	w.Options = batch.Options{ProducerID: id, ProducerEpoch: epoch, Transactional: true}
}

func (w *transactor) initialize() {
	require.Zero(w.t, w.ask(&kmsg.InitProducerIDRequest{
		Version: 4, TransactionalID: &w.name, TransactionTimeoutMillis: 900_000, ProducerID: w.ProducerID,
		ProducerEpoch: w.ProducerEpoch,
	}, func(resp kmsg.Response) int16 {
		got := resp.(*kmsg.InitProducerIDResponse)
		w.become(got.ProducerID, got.ProducerEpoch)
		return got.ErrorCode
	}))
}

// produceAs sends one record to partition 0.
func (r *rig) produceAs(o batch.Options, transactionalID *string, version int16, value string) int16 {
	b, err := batch.Build(o, batch.Record{Value: []byte(value)})
	require.NoError(r.t, err)
	req := produceRequest(testTopic, 0, value)
	req.Version, req.TransactionID, req.Topics[0].Partitions[0].Records = version, transactionalID, b
	return r.ask(req, func(resp kmsg.Response) int16 {
		return resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
	})
}

func (w *transactor) enroll() int16 {
	return w.ask(&kmsg.AddPartitionsToTxnRequest{
		Version: 3, TransactionalID: w.name, ProducerID: w.ProducerID, ProducerEpoch: w.ProducerEpoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: testTopic, Partitions: []int32{0}}},
	}, func(resp kmsg.Response) int16 {
		return resp.(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions[0].ErrorCode
	})
}

func (w *transactor) write(value string) (code int16) {
	version := int16(12)
	if !w.bump {
		version = 9
		code = w.enroll()
	}
	if code == 0 {
		code = w.produceAs(w.Options, &w.name, version, value)
		w.BaseSequence++
	}
	return code
}

func (w *transactor) end(commit bool) int16 {
	req := &kmsg.EndTxnRequest{
		Version: 3, TransactionalID: w.name, ProducerID: w.ProducerID, ProducerEpoch: w.ProducerEpoch, Commit: commit,
	}
	if w.bump {
		req.Version = 5
	}
	return w.ask(req, func(resp kmsg.Response) int16 {
		got := resp.(*kmsg.EndTxnResponse)
		if w.bump && got.ErrorCode == 0 {
			w.become(got.ProducerID, got.ProducerEpoch)
		}
		return got.ErrorCode
	})
}

func (w *transactor) commit(value string) {
	require.Zero(w.t, w.write(value))
	require.Zero(w.t, w.end(true))
}

// committedValues reads partition 0 at read_committed, and requires that no transaction is open there.
func (r *rig) committedValues() (values []string) {
	r.client(func(c *client) error {
		for offset := int64(0); ; {
			req := fetchRequest(0, offset)
			req.IsolationLevel = 1
			resp, err := c.do(req)
			if err != nil {
				return err
			}
			p := &resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
			got, next := kgo.ProcessFetchPartition(
				kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted()}, p, nil, nil)
			for _, record := range got.Records {
				values = append(values, string(record.Value))
			}
			if next == offset {
				assert.Equal(r.t, p.HighWatermark, offset, "where the consumer stays")
				return got.Err
			}
			offset = next
		}
	})
	return values
}

func TestRestoreEndsTransactionsAndTheirProducersGoOn(t *testing.T) {
	for mode := range 4 {
		objectWAL, bump := mode&1 != 0, mode&2 != 0
		t.Run(fmt.Sprintf("object WAL %v, epoch bumps %v", objectWAL, bump), func(t *testing.T) {
			r := startWithTopic(t, func(c *node.Config) { c.ObjectWAL, c.UploadAge = objectWAL, 5*time.Second })
			open, ahead := r.newTransactor("open", bump), r.newTransactor("ahead", bump)
			open.commit("committed")
			require.Zero(t, open.write("open"))
			r.elapse(6 * time.Second)
			ahead.commit("in the WAL")
			require.Zero(t, ahead.write("open in the WAL"))
			unknown := r.newTransactor("unknown", bump)
			require.Zero(t, unknown.write("of an id in the WAL"))

			want := []string{"committed"}
			ended := node.RestoredTransactions{Aborted: 1}
			if objectWAL {
				want, ended.Aborted = append(want, "in the WAL"), 3
			}
			report := r.loseDisksAndRestore()
			require.Equal(t, ended, report.Transactions)
			require.Equal(t, objectWAL, len(report.Gaps) == 0)
			require.Equal(t, want, r.committedValues())
			for _, w := range []*transactor{open, ahead, unknown} {
				require.NotZero(t, w.write("the rest"), w.name)
				require.Equal(t, kerr.UnknownProducerID.Code, w.end(true), w.name)
				require.Zero(t, w.end(false), w.name)
				if !bump {
					w.initialize()
				}
				w.commit(w.name + " goes on")
				want = append(want, w.name+" goes on")
			}
			r.elapse(time.Second)
			require.Equal(t, want, r.committedValues())
		})
	}
}

func TestRestoreCompletesAPreparedTransaction(t *testing.T) {
	r := startWithTopic(t, func(c *node.Config) { c.ObjectWAL = true })
	w := r.newTransactor("w", false)
	require.Zero(t, w.write("prepared"))
	r.elapse(3 * time.Second)
	require.Zero(t, w.end(true)) // the marker takes another write
	require.Equal(t, node.RestoredTransactions{Committed: 1}, r.loseDisksAndRestore().Transactions)
	require.Equal(t, []string{"prepared"}, r.committedValues())
	require.Zero(t, w.end(true), "a retry")
	w.commit("next")
}

func TestIdempotentProducerContinuesAfterAGap(t *testing.T) {
	r := startWithTopic(t, func(*node.Config) {})
	send := func(sequence int32) int16 {
		return r.produceAs(batch.Options{ProducerID: 7, BaseSequence: sequence}, nil, 9, fmt.Sprint(sequence))
	}
	require.Zero(t, send(0))
	r.elapse(3 * time.Second)
	require.Zero(t, send(1))
	r.loseDisksAndRestore()
	require.Zero(t, send(2))
	require.Equal(t, kerr.OutOfOrderSequenceNumber.Code, send(4))
	require.Equal(t, []string{"0", "2"}, r.valuesFrom(0))
}

// TestReadCommittedPassesALostPageOfTheAbortIndex loses the object with the 385th abort marker, which has the page.
func TestReadCommittedPassesALostPageOfTheAbortIndex(t *testing.T) {
	r := startWithTopic(t, func(c *node.Config) { c.Merge.Interval = time.Hour })
	w := r.newTransactor("w", true)
	abort := func(times int) {
		for range times {
			require.Zero(t, w.write("aborted"))
			require.Zero(t, w.end(false))
		}
		r.elapse(time.Second)
	}
	abort(10)
	w.commit("first")
	abort(370)
	before := r.w.Objects()
	abort(10)
	lost := slices.DeleteFunc(r.w.Objects(), func(key string) bool {
		return slices.Contains(before, key) || strings.HasPrefix(key, "clusters/")
	})
	w.commit("last")
	require.NoError(t, r.stop())
	for _, key := range lost {
		r.w.DeleteObject(key)
	}
	r.loseDisksAndRestore()
	require.Equal(t, []string{"first", "last"}, r.committedValues())
}

func TestRestoreExposesNoTransactionWhoseAbortWasInALostUpload(t *testing.T) {
	for _, bump := range []bool{false, true} {
		t.Run(fmt.Sprint("epoch bumps ", bump), func(t *testing.T) {
			r := startWithTopic(t, func(c *node.Config) { c.ObjectWAL = true })
			w := r.newTransactor("w", bump)
			for range 100 { // until no idle partition's state holds the trim back
				require.Zero(t, w.write("filler"))
			}
			require.Zero(t, w.end(false))
			w.commit("committed")
			require.Zero(t, w.write("aborted"))
			r.elapse(3 * time.Second)
			before := r.w.Objects()
			require.Zero(t, w.end(false))
			for range 4 { // the commits of these uploads let the broker trim the abort
				r.appendValues("plain")
				r.elapse(500 * time.Millisecond)
			}
			w.commit("next")
			r.elapse(10 * time.Millisecond)
			r.appendValues("the marker shares its WAL object")
			r.crashAndLoseUploads(before)

			restore := func() node.Restored {
				for _, v := range dataVolumes {
					r.m.Wipe(v)
				}
				report, err := r.restore(uuid.UUID{})
				require.NoError(t, err)
				assert.Contains(t, strings.Join(report.Warnings, "\n"), "orders-0 is restored only below offset")
				return report
			}
			r.m.Kill()
			report := restore()
			assert.NotEmpty(t, report.Transactions.Partial, "%+v", report)
			restore() // an operator who has missed the first warning gets it again
			require.NoError(t, r.boot())
			r.newTransactor("w", bump).commit("new")
			r.elapse(time.Second)
			require.Equal(t, []string{"committed", "plain", "new"}, slices.Compact(r.committedValues()))
		})
	}
}

// The uploads with a transaction's record and its coordinator's entry are lost. The partition's next range has opened
// with a state that knows the transaction, and the restored broker starts from that state.
func TestRestoreEndsATransactionThatOnlyAnOpeningStateKnows(t *testing.T) {
	r := startWithTopic(t, func(c *node.Config) {
		c.ObjectWAL = true
		c.UploadAge = time.Hour
	})
	w := r.newTransactor("w", false)
	w.commit("committed")
	require.NoError(t, r.stop())
	before := r.w.Objects()

	require.NoError(t, r.boot())
	require.Zero(t, w.write("open"))
	require.NoError(t, r.stop())
	require.NoError(t, r.boot())
	r.appendValues("after the gap")
	r.crashAndLoseUploads(before)

	require.Equal(t, 1, r.loseDisksAndRestore().Transactions.Aborted)
	require.Equal(t, []string{"committed", "after the gap"}, r.committedValues())
}

// An upload is lost, and only the opening state of a range without records knows what it did to a transaction. The
// restored broker does not always recover that state, and must still agree with the restore.
func TestRestoreEndsTheTransactionsOfAPartitionWhoseLastRangeIsEmpty(t *testing.T) {
	for mode := range 4 {
		losesMarker, recoversWAL := mode&1 != 0, mode&2 != 0
		t.Run(fmt.Sprintf("loses the marker %v, recovers the WAL %v", losesMarker, recoversWAL), func(t *testing.T) {
			r := startWithTopic(t, func(c *node.Config) {
				c.ObjectWAL = true
				c.UploadAge = time.Hour
			})
			w := r.newTransactor("w", false)
			w.commit("committed")
			if losesMarker {
				require.Zero(t, w.write("aborted"))
			}
			require.NoError(t, r.stop())
			before := r.w.Objects()

			require.NoError(t, r.boot())
			if losesMarker {
				require.Zero(t, w.end(false))
			} else {
				require.Zero(t, w.write("open"))
			}
			r.elapse(time.Second)
			require.NoError(t, r.stop())
			require.NoError(t, r.boot())
			if recoversWAL {
				r.newTransactor("in the WAL", false)
			}
			r.elapse(time.Second)
			r.crashAndLoseUploads(before)

			r.loseDisksAndRestore()
			r.appendValues("after the gap")
			require.Equal(t, []string{"committed", "after the gap"}, r.committedValues())
		})
	}
}
