package broker

import (
	"time"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// ClientMemory sizes the pool for the state of clients: groups, transactional ids, producers, connections, fetch
// sessions and quota usage. The zero value is no limit.
type ClientMemory = clientmem.Config

// coverEvery is how long the WAL's slabs may lag behind the growth of client state.
const coverEvery = time.Second

// coverClientMemory keeps as many slabs out of use as client state, transfers and the read-back of object WALs need
// beyond the pool's own memory, and updates its gauges.
func (b *Broker) coverClientMemory(sc *host.Scope) error {
	loan := clientmem.NewLoan(b.cfg.ClientMemory, b.cfg.Slabs)
	producers := b.clients.Share(clientmem.Producers, b.cfg.ProducerMemory)
	b.counters.ClientMemoryLimit.Store(b.cfg.ClientMemory.Size(b.cfg.Slabs))
	for running := true; running; running = b.h.Sleep(sc, coverEvery) == nil {
		b.gateway.EvictBlockedPipelines()
		b.gateway.EndCrowdingWaits()
		used := b.clients.Used()
		before := loan.Bytes()
		loan.Cover(loan.Need(used) + b.transfers.Used() + b.storage.ReadBackBytes())
		switch {
		case loan.Bytes() > before:
			probe.Hit(probe.BrokerSlabBorrowed)
		case loan.Bytes() < before:
			probe.Hit(probe.BrokerSlabRepaid)
		}
		b.counters.ClientMemoryBytes.Store(used)
		b.counters.ClientMemoryBorrowed.Store(loan.Bytes())
		b.counters.ProducerStateLimit.Store(producers.Limit())
	}
	loan.Cover(0) // the next broker epoch reuses the slabs
	return nil
}
