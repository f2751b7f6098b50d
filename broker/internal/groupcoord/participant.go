package groupcoord

import (
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/host"
)

var _ replica.Participant = (*groupPart)(nil)

// WriteMarker implements replica.Participant.
func (g *groupPart) WriteMarker(_ *host.Scope, _ host.Time, m partition.Marker, done func(error)) {
	err := g.Do(func() {
		token := g.Expect(func(r group.Result, err error) {
			if err == nil {
				err = markerError(r.(group.EndTxnResult).Kind)
			}
			done(err)
		})
		g.step("", group.EndTxn{Token: group.Token(token), Marker: group.Marker(m)})
	})
	if err != nil {
		done(err)
	}
}

// OpenTransactions implements replica.Participant.
func (g *groupPart) OpenTransactions() (list []replica.OpenTransaction) {
	_ = g.Do(func() {
		for _, m := range g.coord.Store().AbortMarkers() {
			list = append(list, replica.OpenTransaction{Abort: partition.Marker(m)})
		}
	})
	return list
}

// Producers lists the producers that have an open transaction. Pending offsets have no position that a client can
// read, so TxnFirst repeats the producer id, which lets kafka-transactions abort select the transaction.
func (g *groupPart) Producers() (list []partition.Producer, err error) {
	if g.Do(func() {
		for _, t := range g.coord.Store().OpenTransactions() {
			list = append(list, partition.Producer{
				ID: t.ProducerID, Epoch: t.ProducerEpoch, LastSequence: -1, LastOffset: -1, LastTimestamp: t.Committed,
				TxnFirst: t.ProducerID, CoordinatorEpoch: t.CoordinatorEpoch,
			})
		}
	}) != nil {
		return nil, replica.ErrNotLeader
	}
	return list, nil
}

func markerError(k group.Kind) error {
	switch k {
	case group.OK:
		return nil
	case group.FencedProducer:
		return partition.ErrProducerEpoch
	case group.FencedCoordinator:
		return partition.ErrCoordinatorFenced
	case group.NotCoordinator:
		return coordinator.ErrNotCoordinator
	}
	return coordinator.ErrNotAvailable
}

// TxnGuard ties a transactional commit to the state that its coordinator had before the transaction was verified.
//
// The transaction may end while its coordinator is being asked. If the group coordinator has meanwhile moved, or has
// forgotten a marker, Commit fails and the producer retries. Otherwise it could store offsets for a transaction that no
// further marker will resolve.
type TxnGuard struct {
	part  *groupPart
	group string
	guard uint64
}

// GuardTxn starts a transactional commit to a group. The caller then verifies the transaction, and calls Commit.
func (gs *Groups) GuardTxn(id string) (t TxnGuard, err error) {
	if t.part, err = gs.coordinatorOf(id); err == nil {
		err = t.part.Do(func() { t.group, t.guard = id, t.part.coord.Guard() })
	}
	return t, err
}

// Commit adds offsets to a verified transaction, and waits until they are durable.
func (t TxnGuard) Commit(sc *host.Scope, txn group.Transaction, commit group.Commit) (group.CommitResult, error) {
	res, err := t.part.ask(sc, t.group, func(token group.Token) group.Event {
		commit.Token = token
		return group.TxnCommit{Commit: commit, Transaction: txn, Guard: t.guard}
	})
	if r, ok := res.(group.CommitResult); ok && err == nil {
		return r, nil
	}
	return group.CommitResult{}, coordinator.ErrNotCoordinator
}
