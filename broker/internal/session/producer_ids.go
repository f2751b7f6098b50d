package session

import (
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/window"
)

// producerIDBlock is how many ids one command takes.
const producerIDBlock = 1000

// idempotentIDBase lies above the ids of Kafka, which counts from 0 as the metadata does, and below 2^53.
const idempotentIDBase = 1 << 48

// ProducerIDs hands out producer ids from blocks that it reserves in metadata, so that most ids cost no command. A
// block is recorded before any of its ids is returned, and the rest of it is never used after a restart. So no two
// producers get the same id, which would make one's batches look like duplicates of the other's.
//
// Any task may call Next. Callers wait for each other while a new block is being reserved.
type ProducerIDs struct {
	member *Member
	mu     host.Semaphore // one unit; held across the controller's answer

	first, end int64
}

// Init prepares p to allocate ids in the name of a broker.
func (p *ProducerIDs) Init(m *Member) {
	p.member = m
	p.mu.Init(m.h, 1)
}

// Next returns an id that was never returned before. The grant is durable before it is answered
// (rule 29): the block was applied by the controller.
func (p *ProducerIDs) Next(sc *host.Scope) (int64, error) {
	if err := p.mu.Acquire(sc, 1); err != nil {
		return 0, err
	}
	defer p.mu.Release(1)
	if p.first == p.end {
		n := int32(p.member.sup.AtMost(producerIDBlock, "broker.producer-ids.one"))
		cmd := &metadatapb.AllocateProducerIds{
			Broker: p.member.NodeID, Epoch: p.member.Epoch, Nonce: p.member.NewID(), Count: n,
		}
		res, err := p.member.Meta.Propose(sc, metadata.NewCommand(cmd))
		if err != nil {
			return 0, err
		}
		if res.GetRefusal() != metadatapb.Refusal_REFUSAL_NONE {
			return 0, RefusedError("allocate producer ids", res)
		}
		window.Enter(p.member.h, window.ProducerIDsGranted)
		got := res.GetProducerIds()
		p.first, p.end = got.GetFirst(), got.GetFirst()+int64(got.GetCount())
	}
	p.first++
	return p.first - 1, nil
}

// NextIdempotent is Next for a producer without transactions. A client that was moved between Kafka and weir without a
// restart keeps its id. If another producer had the same one, batches would be acknowledged as duplicates, and lost.
//
// The ids of transactional producers stay low, because coordinators of every release compare them with the metadata's.
func (p *ProducerIDs) NextIdempotent(sc *host.Scope) (int64, error) {
	id, err := p.Next(sc)
	if err != nil {
		return 0, err
	}
	return idempotentIDBase + id, nil
}
