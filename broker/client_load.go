package broker

import (
	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/zone"
)

// ClientLoad returns the broker's work for the protocols besides Kafka's, and as an entry. Call it after Start.
func (b *Broker) ClientLoad() load.ClientCounters {
	c := b.gateway.Load()
	c.Forwarded, c.Read = b.forwarder.Traffic()
	// An entry sends each byte once. What a target sends is already counted as fetched.
	c.Forwarded += uint64(b.counters.Routing.EntryBytesIn.Load() + b.counters.Routing.EntryBytesOut.Load())
	return c
}

// Egress returns the bytes that count against the broker's capacity: those for the clients of all protocols, for other
// brokers and for the object store. Call it after Start.
func (b *Broker) Egress() int64 {
	clients, model := b.ClientLoad(), load.Broker{ObjectWAL: b.cfg.ObjectWAL}
	records := load.Rates{In: float64(b.counters.ProduceBytes.Load()), Out: float64(b.counters.FetchBytes.Load())}
	secondCopies := b.ZonalStats().Bytes
	return int64(model.Egress(records)) + int64(secondCopies+clients.Out+clients.Forwarded)
}

// ClientZones returns the connections and bytes of the clients of all protocols, by zone. Call it after Start.
func (b *Broker) ClientZones() zone.Split[zone.Clients] { return b.gateway.ClientZones() }

// ConnectionLimit returns how many connections the broker admits on all listeners together. Call it after Start.
func (b *Broker) ConnectionLimit() int64 { return b.gateway.ConnectionLimit() }

// Relieve ends some connections of the protocols besides Kafka's, and returns how many. It takes two of r's periods.
func (b *Broker) Relieve(sc *host.Scope, r load.Relief) int { return b.gateway.Relieve(sc, r) }
