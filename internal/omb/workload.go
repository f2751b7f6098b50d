package omb

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"
)

// Limits of a workload.
const (
	MaxRate        = 1_000_000_000
	maxMinutes     = 366 * 24 * 60
	maxMessageSize = 100 << 20
	maxPartitions  = 1_000_000
	maxClients     = 10_000
	maxPoolBytes   = 1 << 30
)

// KeyDistributor says which keys records have.
type KeyDistributor string

// The key distributors of OMB.
const (
	NoKey         KeyDistributor = "NO_KEY"
	KeyRoundRobin KeyDistributor = "KEY_ROUND_ROBIN"
	RandomNano    KeyDistributor = "RANDOM_NANO"
)

// Workload is an OMB workload file.
type Workload struct {
	Name                     string
	Topics, Partitions       int // partitions per topic
	Producers, Subscriptions int // per topic
	Consumers                int // per subscription
	Keys                     KeyDistributor

	MessageSize int
	PayloadFile string
	PoolSize    int     // the number of generated payloads; 0 if PayloadFile is used
	RandomRatio float64 // the random share of a generated payload; the rest is zeros

	Rate             Rate
	Warmup, Duration time.Duration

	BacklogBytes int64   // consumers pause after the warm-up until they are this far behind
	DrainRatio   float64 // the share of the backlog that they must read before Duration starts to count

	Warnings []string
}

// ParseWorkload reads and validates a workload file.
func ParseWorkload(raw []byte) (w Workload, err error) {
	d, err := parseDocument(raw)
	if err != nil {
		return w, err
	}
	if _, ok := d.unread["driverClass"]; ok {
		return w, errors.New("this is a driver file; give the workload file first")
	}
	w = Workload{
		Name:          cmp.Or(d.name(), "workload"),
		Topics:        d.integer("topics", required, 1, maxClients),
		Partitions:    d.integer("partitionsPerTopic", required, 1, maxPartitions),
		Producers:     d.integer("producersPerTopic", required, 1, maxClients),
		Subscriptions: d.integer("subscriptionsPerTopic", required, 0, maxClients),
		Keys:          cmp.Or(KeyDistributor(d.text("keyDistributor")), NoKey),
		MessageSize:   d.integer("messageSize", required, 1, maxMessageSize),
		PayloadFile:   d.text("payloadFile"),
		PoolSize:      d.integer("randomizedPayloadPoolSize", 0, 0, 1_000_000),
		RandomRatio:   d.ratio("randomBytesRatio", 0),
		Rate:          readRate(d),
		Warmup:        time.Duration(d.integer("warmupDurationMinutes", 1, 0, maxMinutes)) * time.Minute,
		Duration:      time.Duration(d.integer("testDurationMinutes", required, 1, maxMinutes)) * time.Minute,
		BacklogBytes:  int64(d.integer("consumerBacklogSizeGB", 0, 0, 1<<20)) << 30,
		DrainRatio:    d.ratio("backlogDrainRatio", 1),
	}
	if w.Subscriptions > 0 {
		w.Consumers = d.integer("consumerPerSubscription", required, 1, maxClients)
	} else {
		d.take("consumerPerSubscription")
	}
	switch randomized := d.boolean("useRandomizedPayloads"); {
	case randomized && w.PoolSize == 0:
		d.failf("useRandomizedPayloads needs a randomizedPayloadPoolSize of at least 1")
	case randomized && w.PayloadFile != "":
		w.Warnings = append(w.Warnings, "payloadFile has no effect with useRandomizedPayloads")
	case !randomized && (w.PoolSize > 0 || w.RandomRatio > 0):
		w.PoolSize = 0
		w.Warnings = append(w.Warnings, "the settings of randomized payloads have no effect without useRandomizedPayloads")
	}
	w.validate(d)
	unread, err := d.finish()
	w.Warnings = append(w.Warnings, unread...)
	return w, err
}

func (w Workload) validate(d *document) {
	if !slices.Contains([]KeyDistributor{NoKey, KeyRoundRobin, RandomNano}, w.Keys) {
		d.failf("keyDistributor is %q, must be %s, %s or %s", w.Keys, NoKey, KeyRoundRobin, RandomNano)
	}
	if n := w.Topics * (w.Producers + w.Subscriptions*w.Consumers); n > maxClients {
		d.failf("the workload has %d producers and consumers, the limit is %d", n, maxClients)
	}
	if n := w.Topics * w.Partitions * max(1, w.Subscriptions); n > maxPartitions {
		d.failf("topics x partitions x subscriptions is %d, the limit is %d", n, maxPartitions)
	}
	if w.PoolSize*w.MessageSize > maxPoolBytes {
		d.failf("randomizedPayloadPoolSize x messageSize exceeds the limit of 1 GiB")
	}
	if w.BacklogBytes > 0 && w.Subscriptions == 0 {
		d.failf("consumerBacklogSizeGB needs a subscriptionsPerTopic of at least 1")
	}
}

// readRate reads producerRateList, or else producerRate.
func readRate(d *document) Rate {
	list := d.take("producerRateList")
	if list == nil {
		return FixedRate(d.integer("producerRate", required, 0, MaxRate))
	}
	d.take("producerRate") // the format says that the list replaces it
	const forms = "line %d: producerRateList must be a list of [hour, minute, rate] or a list of [minute, rate]"
	if list.Kind != yaml.SequenceNode || len(list.Content) == 0 {
		d.failf(forms, list.Line)
		return Rate{}
	}
	columns := len(resolveAlias(list.Content[0]).Content)
	r, seen := Rate{Daily: columns == 3}, map[int]bool{}
	for _, row := range list.Content {
		row = resolveAlias(row)
		if row.Kind != yaml.SequenceNode || len(row.Content) != columns || columns < 2 || columns > 3 {
			d.failf(forms, row.Line)
			return Rate{}
		}
		var minute int
		if r.Daily {
			minute = 60*d.integerAt(row.Content[0], "the hour", 0, 24) + d.integerAt(row.Content[1], "the minute", 0, 59)
		} else {
			minute = d.integerAt(row.Content[0], "the minute", 0, maxMinutes)
		}
		if seen[minute] || r.Daily && minute > 24*60 {
			d.failf("line %d: the time in producerRateList is repeated or after 24:00", row.Line)
		}
		seen[minute] = true
		rate := d.integerAt(row.Content[columns-1], "the rate", 0, MaxRate)
		r.points = append(r.points, ratePoint{second: float64(60 * minute), rate: float64(rate)})
	}
	slices.SortFunc(r.points, func(a, b ratePoint) int { return cmp.Compare(a.second, b.second) })
	return r
}
