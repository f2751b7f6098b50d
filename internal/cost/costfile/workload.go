package costfile

import (
	"cmp"
	_ "embed"
	"fmt"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/weirmq/weir/internal/cost"
)

//go:embed reference.yaml
var referenceYAML []byte

const (
	countMax       = 10_000_000 // topics, partitions per topic, producers and consumers
	fanOutMax      = 100_000
	messageSizeMax = 1 << 30
	messageRateMax = 1e10
	byteRateMax    = 1 << 40
	durationMax    = 100_000_000 // minutes
)

// ReferenceWorkload returns the 24-hour workload of the published comparison.
func ReferenceWorkload() cost.Workload {
	w, err := ParseWorkload("reference.yaml", referenceYAML)
	if err != nil {
		panic(err)
	}
	return w
}

// LoadWorkload reads a workload file.
func LoadWorkload(path string) (cost.Workload, error) {
	data, err := readFile(path)
	if err != nil {
		return cost.Workload{}, fmt.Errorf("reading the workload: %w", err)
	}
	return ParseWorkload(path, data)
}

// ParseWorkload parses a workload in the OpenMessaging Benchmark's format, extended by producerRateList, which takes
// precedence over producerRate. file names it in errors, and names a workload that has no name.
func ParseWorkload(file string, data []byte) (cost.Workload, error) {
	d, err := parse(file, "workload", data)
	if err != nil {
		return cost.Workload{}, err
	}
	w := cost.Workload{
		Name:               cmp.Or(d.text(d.optional("name")), file),
		Topics:             d.integer(d.required("topics"), 1, countMax),
		PartitionsPerTopic: d.integer(d.required("partitionsPerTopic"), 1, countMax),
		MessageSize:        d.integer(d.required("messageSize"), 1, messageSizeMax),
		Subscriptions:      d.integer(d.required("subscriptionsPerTopic"), 0, fanOutMax),
		Producers:          d.integer(d.optional("producersPerTopic"), 0, countMax),
		Consumers:          d.integer(d.optional("consumerPerSubscription"), 0, countMax),
	}
	w.Rates = d.rates(w.MessageSize)
	d.checkBenchmarkKeys()
	if err := d.finish(); err != nil {
		return cost.Workload{}, err
	}
	return w, nil
}

// checkBenchmarkKeys validates the keys that steer a benchmark run but do not change its traffic.
func (d *document) checkBenchmarkKeys() {
	d.text(d.optional("keyDistributor"))
	d.text(d.optional("payloadFile"))
	if v := d.optional("useRandomizedPayloads"); v.node != nil {
		var b bool
		if v.node.Kind != yaml.ScalarNode || (&yaml.Node{Kind: yaml.ScalarNode, Value: v.node.Value}).Decode(&b) != nil {
			d.fail(v, fmt.Sprintf("expected true or false, found %s", v))
		}
	}
	d.number(d.optional("randomBytesRatio"), 0, 1)
	d.integer(d.optional("randomizedPayloadPoolSize"), 0, 1e9)
	d.number(d.optional("consumerBacklogSizeGB"), 0, 1e9)
	d.number(d.optional("backlogDrainRatio"), 0, 1)
	d.number(d.optional("warmupDurationMinutes"), 0, durationMax)
	d.number(d.optional("testDurationMinutes"), 0, durationMax)
}

func (d *document) rates(messageSize int) []cost.RatePoint {
	fixed, list := d.lookup("producerRate"), d.optional("producerRateList")
	before := len(d.errors)
	rate := d.rate(fixed, messageSize)
	switch {
	case list.node != nil:
		return d.rateList(list, messageSize)
	case fixed.node == nil:
		d.errors = append(d.errors, fmt.Errorf("%s: producerRate: required key is missing; set it or producerRateList",
			d.file))
	case rate == 0 && len(d.errors) == before:
		d.fail(fixed, "0 means as fast as possible, which has no price; set the messages per second")
	}
	return []cost.RatePoint{{Messages: rate}}
}

func (d *document) rate(v value, messageSize int) float64 {
	if d.ambiguousCount(v) {
		return 0
	}
	rate := d.number(v, 0, messageRateMax)
	if rate*float64(messageSize) > byteRateMax {
		d.fail(v, fmt.Sprintf("%.0f messages of %d bytes per second exceed the limit of 1 TiB/s", rate, messageSize))
	}
	return rate
}

func (d *document) rateList(list value, messageSize int) []cost.RatePoint {
	const shape = "[hour, minute, messages per second]"
	if list.node.Kind != yaml.SequenceNode || len(list.node.Content) == 0 {
		d.fail(list, fmt.Sprintf("expected a list of %s, found %s", shape, list))
		return nil
	}
	var points []cost.RatePoint
	lines := map[time.Duration]int{}
	for i, node := range list.node.Content {
		entry := newValue(fmt.Sprintf("%s entry %d", list.name, i+1), node)
		if entry.node.Kind != yaml.SequenceNode || len(entry.node.Content) != 3 {
			d.fail(entry, fmt.Sprintf("expected %s, found %s", shape, entry))
			continue
		}
		before := len(d.errors)
		hour := d.integer(newValue(entry.name+", hour", entry.node.Content[0]), 0, 23)
		minute := d.integer(newValue(entry.name+", minute", entry.node.Content[1]), 0, 59)
		rate := d.rate(newValue(entry.name+", rate", entry.node.Content[2]), messageSize)
		if len(d.errors) > before {
			continue
		}
		at := time.Duration(hour)*time.Hour + time.Duration(minute)*time.Minute
		if line, repeated := lines[at]; repeated {
			d.fail(entry, fmt.Sprintf("%02d:%02d already has a rate on line %d", hour, minute, line))
			continue
		}
		lines[at] = entry.line
		points = append(points, cost.RatePoint{At: at, Messages: rate})
	}
	slices.SortFunc(points, func(a, b cost.RatePoint) int { return cmp.Compare(a.At, b.At) })
	return points
}
