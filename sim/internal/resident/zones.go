package resident

import (
	"bytes"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	// zoneLabel and its zone are a client's name in sim.Hooks.OnSend.
	zoneLabel = "a client in "
	// stalledFetches of a few records overflow a simulated socket and a tunnel's window.
	stalledFetches = 1500
)

// ZoneOf returns the zone of the client that sim.Hooks.OnSend reports by a name, or "".
func ZoneOf(name string) string {
	if zone, found := strings.CutPrefix(name, zoneLabel); found {
		return zone
	}
	return ""
}

// HasMessage reports whether the message of some application of the protocol is in data.
func (p Protocol) HasMessage(data []byte) bool { return bytes.Contains(data, []byte(p.bodyPrefix())) }

// Stall is a greedy neighbour of a Kafka application's consumer. It connects in the same way, asks many times for the
// whole partition, and reads no response until sc ends.
func Stall(h host.Host, sc *host.Scope, cfg Config) error {
	c := &client{Config: cfg, zone: cfg.ConsumerAt.Zone, h: h, sc: sc, next: cfg.ConsumerAt.Broker}
	if err := leaderOf(c).reach(); err != nil {
		return err
	}
	if err := c.conn.Send(bytes.Repeat(frameOf(c, fetchRequest(c)), stalledFetches)); err != nil {
		return err
	}
	return h.Sleep(sc, time.Hour)
}
