package resident

import (
	"bytes"
	"strings"
	"time"

	"github.com/weirmq/weir/host"
)

const (
	// zoneLabel and its zone are a client's name in sim.Hooks.OnSend.
	zoneLabel = "a client in "
	// stalledFetches of five records overflow a simulated socket and a tunnel's window.
	stalledFetches = 800
)

// Place says where a client is.
type Place struct {
	Broker int    // the index of the one that it tries first
	Zone   string // for Kafka's client id; may be empty
}

// ZoneOf returns the zone of the client that sim.Hooks.OnSend reports by a name, or "".
func ZoneOf(name string) string {
	if zone, found := strings.CutPrefix(name, zoneLabel); found {
		return zone
	}
	return ""
}

// HasMessage reports whether the message of some App is in p.
func HasMessage(p []byte) bool { return bytes.Contains(p, []byte(bodyPrefix)) }

// ProducerMachine returns the machine that the producer has dialled last.
func (a *App) ProducerMachine() string {
	machine, _, _ := strings.Cut(a.producer.addr, ":")
	return machine
}

// AddStalledConsumer connects where a Kafka App's consumer is, asks many times for the whole partition and reads no
// response. It calls stalled once it has done that in a tunnel.
func (a *App) AddStalledConsumer(stalled func()) (stop func()) {
	c, stopped := &client{app: a, h: a.consumer.h, zone: a.consumer.zone}, false
	c.h.Go(nil, "resident.stalled", func(sc *host.Scope) {
		c.sc = sc
		defer c.hangUp()
		if c.dial(a.consumer.addr) != nil || c.write(bytes.Repeat(frameOf(c, fetchRequest(c)), stalledFetches)) != nil {
			return
		}
		if !strings.HasSuffix(c.addr, ":"+KafkaPort) {
			stalled()
		}
		for !stopped {
			if c.h.Sleep(sc, time.Second) != nil {
				return
			}
		}
	})
	return func() { stopped = true }
}
