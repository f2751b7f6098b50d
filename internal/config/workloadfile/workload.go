package workloadfile

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/config/yamlfile"
)

const (
	countMax       = 10_000_000 // topics, partitions per topic, producers and consumers
	fanOutMax      = 100_000
	messageSizeMax = 1 << 30
	messageRateMax = 1e10
	minutesMax     = 100_000_000 // fits a time.Duration
	skewMax        = 5
)

// File is a workload file. An optional key that is absent leaves its field zero, unless the field says otherwise.
type File struct {
	Name               string // one printable line
	Topics             int
	PartitionsPerTopic int
	MessageSize        int // bytes
	Producers          int // per topic
	Subscriptions      int // per topic
	Consumers          int // per subscription
	KeyDistributor     string
	Skew               float64 // the Zipf exponent of the traffic over the partitions

	// Rates is in ascending order of time, and the rate is linear between its points. A fixed rate has one point, and
	// an unthrottled one has none.
	Rates []RatePoint
	// Daily says that the points are times of day, up to 24:00, and repeat. Otherwise they count from the start of a
	// run, and the nearest one holds outside them.
	Daily bool

	PayloadFile    string
	RandomPayloads bool
	RandomRatio    float64
	PoolSize       int

	Warmup       time.Duration // one minute if absent
	Duration     time.Duration
	BacklogBytes int64
	DrainRatio   float64 // 1 if absent
}

// RatePoint is the produce rate at a time.
type RatePoint struct {
	At       time.Duration
	Messages float64 // per second, over all topics
}

// Load reads and parses a workload file.
func Load(path string) (File, error) {
	data, err := yamlfile.ReadFile(path)
	if err != nil {
		return File{}, fmt.Errorf("reading the workload: %w", err)
	}
	return Parse(path, data)
}

// Parse parses a workload. file names it in errors.
func Parse(file string, data []byte) (File, error) {
	d, err := yamlfile.Parse(file, "workload", data)
	// A syntax error quotes its line, which in a driver file may hold a password.
	if err == nil && d.Has("driverClass") || err != nil && bytes.Contains(data, []byte("commonConfig:")) {
		return File{}, fmt.Errorf("%s: this is a driver file; give the workload file first", file)
	}
	if err != nil {
		return File{}, err
	}
	f := File{
		Name:               d.Label(d.Optional("name")),
		Topics:             d.Integer(d.Required("topics"), 1, countMax),
		PartitionsPerTopic: d.Integer(d.Required("partitionsPerTopic"), 1, countMax),
		MessageSize:        d.Integer(d.Required("messageSize"), 1, messageSizeMax),
		Subscriptions:      d.Integer(d.Required("subscriptionsPerTopic"), 0, fanOutMax),
		Producers:          d.Integer(d.Optional("producersPerTopic"), 0, countMax),
		KeyDistributor:     d.Label(d.Optional("keyDistributor")),
	}
	if consumers := d.Optional("consumerPerSubscription"); f.Subscriptions > 0 {
		f.Consumers = d.Integer(consumers, 0, countMax)
	}
	if skew := d.Optional("partitionSkew"); skew.Present() {
		f.Skew = d.Number(skew, 0, skewMax)
	}
	f.readRates(d)
	f.readBenchmarkKeys(d)
	if err := d.Err(); err != nil {
		return File{}, err
	}
	return f, nil
}

// readBenchmarkKeys reads the keys that steer a benchmark run but do not change its traffic.
func (f *File) readBenchmarkKeys(d *yamlfile.Document) {
	number := func(key string, fallback, highest float64) float64 {
		if v := d.Optional(key); v.Present() {
			return d.Number(v, 0, highest)
		}
		return fallback
	}
	f.PayloadFile = d.Text(d.Optional("payloadFile"))
	f.RandomPayloads = d.Bool(d.Optional("useRandomizedPayloads"))
	f.RandomRatio = number("randomBytesRatio", 0, 1)
	f.PoolSize = d.Integer(d.Optional("randomizedPayloadPoolSize"), 0, 1e9)
	f.BacklogBytes = int64(number("consumerBacklogSizeGB", 0, 1e9) * (1 << 30))
	f.DrainRatio = number("backlogDrainRatio", 1, 1)
	f.Warmup = time.Duration(number("warmupDurationMinutes", 1, minutesMax) * float64(time.Minute))
	f.Duration = time.Duration(number("testDurationMinutes", 0, minutesMax) * float64(time.Minute))
}

// readRates reads producerRateList, or else producerRate.
func (f *File) readRates(d *yamlfile.Document) {
	if list := d.Optional("producerRateList"); list.Present() {
		d.Optional("producerRate") // the list replaces it, whatever it says
		f.readRateList(d, list)
		return
	}
	if rate := readRate(d, d.Required("producerRate")); rate > 0 {
		f.Rates = []RatePoint{{Messages: rate}}
	}
}

func readRate(d *yamlfile.Document, v yamlfile.Value) float64 {
	if d.AmbiguousCount(v) {
		return 0
	}
	return d.Number(v, 0, messageRateMax)
}

// readRateList reads a list whose first entry decides the form of all.
func (f *File) readRateList(d *yamlfile.Document, list yamlfile.Value) {
	entries := list.Items()
	if len(entries) == 0 {
		d.Fail(list, fmt.Sprintf("expected a list of [hour, minute, messages per second], found %s", list))
		return
	}
	shape, columns := "[minute, messages per second]", 2
	f.Daily = entries[0].Len() != columns
	if f.Daily {
		shape, columns = "[hour, minute, messages per second]", 3
	}
	lines := map[time.Duration]int{}
	for i, entry := range entries {
		entry.Name = fmt.Sprintf("%s entry %d", list.Name, i+1)
		if entry.Len() != columns {
			d.Fail(entry, fmt.Sprintf("expected %s, found %s", shape, entry))
			continue
		}
		before := d.Errors()
		point, label := readRatePoint(d, entry)
		switch line, repeated := lines[point.At]; {
		case d.Errors() > before:
		case repeated:
			d.Fail(entry, fmt.Sprintf("%s already has a rate on line %d", label, line))
		case f.Daily && point.At > 24*time.Hour:
			d.Fail(entry, label+" is after 24:00")
		default:
			lines[point.At] = entry.Line
			f.Rates = append(f.Rates, point)
		}
	}
	slices.SortFunc(f.Rates, func(a, b RatePoint) int { return cmp.Compare(a.At, b.At) })
}

// readRatePoint reads an entry of two or three columns. label names its time.
func readRatePoint(d *yamlfile.Document, entry yamlfile.Value) (point RatePoint, label string) {
	columns := entry.Items()
	next := func(name string) yamlfile.Value {
		v := columns[0]
		columns = columns[1:]
		v.Name += ", " + name
		return v
	}
	var hour, minute int
	if len(columns) == 3 {
		hour = d.Integer(next("hour"), 0, 24)
		minute = d.Integer(next("minute"), 0, 59)
		label = fmt.Sprintf("%02d:%02d", hour, minute)
	} else {
		minute = d.Integer(next("minute"), 0, minutesMax)
		label = fmt.Sprint("minute ", minute)
	}
	return RatePoint{time.Duration(60*hour+minute) * time.Minute, readRate(d, next("rate"))}, label
}
