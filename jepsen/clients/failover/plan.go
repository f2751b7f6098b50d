package main

import (
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/jepsen/clients/internal/kafkaapp"
)

// The dimensions of the matrix.
type (
	system  string
	event   string
	load    string
	routing string
	victim  string
	library string
	variant string
)

const (
	weir  system = "weir"
	kafka system = "kafka"

	move   event = "move"
	notice event = "notice"
	kill   event = "kill"
	silent event = "silent"

	light load = "light"
	full  load = "full"

	direct    routing = "off"
	otherZone routing = "other-zone" // the clients reach the lost broker through an entry
	sameZone  routing = "same-zone"  // the lost broker is one of the clients' entries

	// At peak the cluster has a spot broker beside its three fixed nodes.
	spot        victim = "spot"
	fixedAtPeak victim = "fixed-at-peak"
	fixed       victim = "fixed"
	leader      victim = "leader" // the fixed node that leads the controllers
	// The node on which --gather-leaders-below has put all partitions and coordinators, so none is on a survivor.
	gathering victim = "gathering"

	java4      library = "java4"
	java3      library = "java3"
	librdkafka library = "librdkafka"
	franzGo    library = "franz-go"
	sarama     library = "sarama"
	kafkaGo    library = "kafka-go"

	defaults         variant = "default"
	noAcks           variant = "acks0"
	noIdempotence    variant = "no-idempotence"
	transactions     variant = "txn"
	lostTransactions variant = "txn-lost" // the lost broker is the transaction coordinator
	consumerProtocol variant = "consumer-protocol"
	lostBootstrap    variant = "lost-bootstrap"
)

var (
	libraries = []library{java4, java3, librdkafka, franzGo, sarama, kafkaGo}
	variants  = []variant{
		defaults, noAcks, noIdempotence, transactions, lostTransactions, consumerProtocol, lostBootstrap,
	}
)

// plan describes one run. A saved result is reused only for an equal plan.
type plan struct {
	System  system
	Event   event
	Load    load
	Routing routing
	Victim  victim
	Clients []client

	Binary, BinaryHash string
	ServerFlags        []string
	Settings           []setting
	Debug              bool

	Interval time.Duration // between a producer's records for each partition
	Watch    time.Duration // the least time that a run goes on after the new leaders are ready
	Wait     time.Duration // the most time that it goes on after the event

	Bin string // where make has put the jars and classes
	Dir string // for the run's logs and result
}

func (p plan) name() string {
	parts := []string{string(p.System), string(p.Event), string(p.Load), string(p.Routing), string(p.Victim)}
	return strings.Join(parts, "_")
}

// setting changes one default of a library.
type setting struct {
	Library     library
	Role        string // producer or consumer; empty for both
	Name, Value string
}

func (p plan) settingsOf(l library, role string) map[string]string {
	settings := map[string]string{}
	for _, s := range p.Settings {
		if s.Library == l && (s.Role == "" || s.Role == role) {
			settings[s.Name] = s.Value
		}
	}
	return settings
}

// client is a row of the table: one producer and two groups, on a topic of their own.
type client struct {
	Library library
	Variant variant
}

// name is also the name of the client's topic.
func (c client) name() string {
	if c.Variant == defaults {
		return string(c.Library)
	}
	return string(c.Library) + "-" + string(c.Variant)
}

func (c client) mode() kafkaapp.Mode {
	return kafkaapp.Mode{
		NoAcks:           c.Variant == noAcks,
		NoIdempotence:    c.Variant == noIdempotence,
		Transactional:    c.Variant == transactions || c.Variant == lostTransactions,
		ConsumerProtocol: c.Variant == consumerProtocol,
	}
}

func (c client) unsupported() bool {
	if c.Library == sarama || c.Library == kafkaGo {
		return c.mode() != kafkaapp.Mode{}
	}
	return c.Library == java3 && c.Variant == consumerProtocol // a preview in 3.x
}

// combine returns each library in each variant that it supports.
func combine(libraries []library, variants []variant) []client {
	var clients []client
	for _, v := range variants {
		for _, l := range libraries {
			clients = append(clients, client{l, v})
		}
	}
	return slices.DeleteFunc(clients, client.unsupported)
}

// Each topic's first partitions are on the lost broker, and the rest are spread over the survivors.
const lostPartitions, partitions = 2, 5

// place says where a partition's leader or a group's coordinator was before the event.
type place int

const (
	onLost place = iota
	onSurvivor
	places
)

func (p place) String() string { return [places]string{"lost", "surviving"}[p] }

func placeOf(partition int) place {
	if partition < lostPartitions {
		return onLost
	}
	return onSurvivor
}
