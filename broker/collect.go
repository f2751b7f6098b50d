package broker

import (
	"time"

	"github.com/weirmq/weir/broker/objects/collector"
	"github.com/weirmq/weir/internal/host"
)

// What a broker does now and then: it moves the log start offset of its partitions of the offsets topic up to
// their newest committed checkpoint (what lies below is in the checkpoint), and forgets offsets that are too old.
// In a single process it also is the collector; in a cluster no broker deletes an object (PROTOCOL rule 35).

// Collect says how often the collector works.
type Collect = collector.Config

// defaultCollectEvery stands in for a zero Collect.Every, with which the broker's periodic tasks would never rest.
const defaultCollectEvery = 5 * time.Second

// collect runs until the scope ends.
func (b *Broker) collect(sc *host.Scope) error {
	var gc *collector.Collector
	if !b.member.Failover() && !b.cfg.NoCollector {
		gc = collector.New(b.h, b.cfg.Collect, b.store, b.member.Meta)
	}
	sweepAt := b.h.Now().Add(b.cfg.Collect.First)
	expireAt := sweepAt
	for b.h.Sleep(sc, b.cfg.Collect.Every) == nil {
		b.groups.TrimOffsets(sc)
		if b.h.Now() >= expireAt || host.Buggify(b.h, "broker.collect.expire") {
			interval := b.groups.ExpireOffsets()
			expireAt = b.h.Now().Add(min(interval, b.cfg.Collect.Sweep))
		}
		if gc != nil {
			sweepAt = gc.Round(sc, sweepAt)
		}
	}
	return nil
}
