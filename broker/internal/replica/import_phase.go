package replica

import (
	"fmt"

	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// errImporting refuses an ordinary write to a topic that has yet to be promoted.
var errImporting = fmt.Errorf("%w: the topic is being imported", ErrPolicy)

// Import returns the state of the topic's import, or nil. The caller must not change it.
func (t *Topic) Import() *metadatapb.Import { return t.config.imported }

// Importing reports whether the topic is a copy that has yet to be promoted.
func (t *Topic) Importing() bool { return metadata.Importing(t.config.imported) }

// CheckWritable returns why clients cannot write to the topic yet, or nil. It is for a broker that takes a message now
// and appends it later.
func (t *Topic) CheckWritable() error { return checkPhase(t.Name, t.config.imported, false) }

// checkPhase returns why a topic takes no append from the copier, or none from other clients (rule 112).
func checkPhase(topic string, imported *metadatapb.Import, fromCopier bool) error {
	switch {
	case !fromCopier && metadata.Importing(imported):
		return Explain(errImporting, "topic "+tenant.Of(topic).Strip(topic)+
			" is being imported from Kafka, and is read-only until weir import promote")
	case fromCopier && imported.GetPhase() != metadata.ImportCopying:
		return Explain(ErrPolicy, "topic "+tenant.Of(topic).Strip(topic)+" is not being copied; see weir import status")
	}
	return nil
}

// limitsFor is limits for an append that the phase of the topic's import allows.
func (p *Partition) limitsFor(sc *host.Scope, fromCopier bool) (*topicConfig, error) {
	limits := p.limits()
	err := checkPhase(p.name, limits.imported, fromCopier)
	//guard:admit CanServeReads
	if err == nil || limits.imported.GetPhase() == metadata.ImportCopying && p.ps.storage.CanServeReads() {
		return limits, err // a promotion needs this leader's confirmation, so it cannot have happened unseen
	}
	// The refusal is final for a producer, and another broker may already have reported the promotion. Without a lease
	// the controllers are probably unreachable, and each partition of a request would wait for them in turn.
	//guard:refuse HoldsLease isClosed
	if !p.ps.member.HoldsLease() || p.ps.topics.CatchUp(sc) != nil || p.isClosed() {
		return nil, ErrNotLeader
	}
	limits = p.limits()
	return limits, checkPhase(p.name, limits.imported, fromCopier)
}

// admitsLocked decides for good whether an import lets a batch take the next offsets. If not, it has refused the
// append, or made it wait for the real end of the log. p.mu is held.
func (p *Partition) admitsLocked(a *Append) bool {
	a.refused = checkPhase(p.name, p.config.imported, a.imported)
	if a.refused != nil {
		return false
	}
	if a.imported && a.data.BaseOffset() != p.log.LogEnd() {
		p.awaitEndLocked(a)
		return false
	}
	if piece, imported := a.Done.(*importPiece); imported {
		// Its copier has not checked the batch before it. If the source has truncated that, a newer epoch on top of it
		// would hide the truncation for good.
		if piece.continues && piece.chain != p.chain {
			p.awaitEndLocked(a)
			return false
		}
		p.chain = piece.chain
	}
	return true
}

// errSharedProducerID refuses a batch that might otherwise pass for a duplicate of another producer's.
var errSharedProducerID = Explain(ErrInvalidRecords, "a producer with transactions and one without have the same "+
	"producer id; restart the producers that were running before the topic was imported")

// awaitEndLocked completes a with the log end offset, once that is durable (rule 29). p.mu is held.
func (p *Partition) awaitEndLocked(a *Append) {
	a.base, a.end = p.log.LogEnd(), p.log.LogEnd()
	if p.log.HighWatermark() < a.end {
		p.dups = append(p.dups, a)
		return
	}
	a.succeed(p.log.LogStart())
}

// SealedEnd returns where the log of a sealed topic ends, once the appends in flight are durable. No further one is
// admitted while the topic stays sealed. The caller must then check the broker's fence (rules 28 and 114).
func (p *Partition) SealedEnd(sc *host.Scope) (int64, error) {
	var end durableEnd
	end.Init(p.ps.h)
	p.awaitSealedEnd(&Append{Done: &end})
	return end.Wait(sc, 0)
}

func (p *Partition) awaitSealedEnd(a *Append) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	//guard:refuse closed leaving
	case p.closed != nil || p.leaving:
		a.fail(ErrNotLeader)
	case p.config.imported.GetPhase() != metadata.ImportSealed:
		a.fail(Explain(ErrPolicy, "the topic is not sealed"))
	default:
		p.awaitEndLocked(a)
	}
}

// durableEnd is the Completion of SealedEnd.
type durableEnd struct{ host.Future[int64] }

func (e *durableEnd) Complete(at Appended, err error) { e.Future.Complete(at.Base, err) }
