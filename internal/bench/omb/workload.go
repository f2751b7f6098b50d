package omb

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/config/workloadfile"
)

// Limits of a benchmark run.
const (
	MaxRate        = 1_000_000_000
	maxMessageSize = 100 << 20
	maxPartitions  = 1_000_000
	maxClients     = 10_000
	maxPoolSize    = 1_000_000
	maxPoolBytes   = 1 << 30
)

// Defaults for what a workload file may omit.
const (
	defaultDuration = 5 * time.Minute
	defaultPoolSize = 1000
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

	Rate             loadgen.Rate
	Warmup, Duration time.Duration

	BacklogBytes int64   // consumers pause after the warm-up until they are this far behind
	DrainRatio   float64 // the share of the backlog that they must read before Duration starts to count

	Warnings []string
}

// LoadWorkload reads a workload file, and checks that one process can run it.
func LoadWorkload(path string) (Workload, error) {
	f, err := workloadfile.Load(path)
	if err != nil {
		return Workload{}, err
	}
	w, err := newWorkload(f)
	if err != nil {
		return Workload{}, fmt.Errorf("%s: %w", path, err)
	}
	return w, nil
}

func newWorkload(f workloadfile.File) (Workload, error) {
	w := Workload{
		Name: cmp.Or(f.Name, "workload"), Topics: f.Topics, Partitions: f.PartitionsPerTopic,
		Producers: max(f.Producers, 1), Subscriptions: f.Subscriptions,
		Keys:        cmp.Or(KeyDistributor(f.KeyDistributor), NoKey),
		MessageSize: f.MessageSize, PayloadFile: f.PayloadFile, RandomRatio: f.RandomRatio,
		Warmup: f.Warmup, Duration: cmp.Or(f.Duration, defaultDuration),
		BacklogBytes: f.BacklogBytes, DrainRatio: f.DrainRatio,
	}
	w.Rate.Daily = f.Daily
	for _, p := range f.Rates {
		w.Rate.Points = append(w.Rate.Points, loadgen.RatePoint{Second: p.At.Seconds(), Rate: p.Messages})
	}
	warn := func(warning string) { w.Warnings = append(w.Warnings, warning) }
	if w.Subscriptions > 0 {
		w.Consumers = max(f.Consumers, 1)
	} else if w.BacklogBytes > 0 {
		w.BacklogBytes = 0
		warn("consumerBacklogSizeGB has no effect without a subscription")
	}
	if f.Skew > 0 {
		warn("partitionSkew has no effect in a benchmark")
	}
	if !slices.Contains([]KeyDistributor{NoKey, KeyRoundRobin, RandomNano}, w.Keys) {
		warn(fmt.Sprintf("keyDistributor %.40q is not %s, %s or %s; sending records without keys",
			w.Keys, NoKey, KeyRoundRobin, RandomNano))
		w.Keys = NoKey
	}
	if f.RandomPayloads {
		w.PoolSize = cmp.Or(f.PoolSize, min(defaultPoolSize, maxPoolBytes/w.MessageSize))
	}
	switch {
	case f.RandomPayloads && w.PayloadFile != "":
		warn("payloadFile has no effect with useRandomizedPayloads")
	case !f.RandomPayloads && (f.PoolSize > 0 || w.RandomRatio > 0):
		warn("the settings of randomized payloads have no effect without useRandomizedPayloads")
	}
	return w, w.checkLimits()
}

// checkLimits multiplies in floating point, because the counts of a file can overflow an int.
func (w Workload) checkLimits() error {
	var errs []error
	limit := func(what string, value, highest float64) {
		if value > highest {
			errs = append(errs, fmt.Errorf("%s is %.0f; a benchmark's limit is %.0f", what, value, highest))
		}
	}
	topics := float64(w.Topics)
	limit("the number of producers and consumers", topics*float64(w.Producers+w.Subscriptions*w.Consumers), maxClients)
	limit("topics x partitions x subscriptions", topics*float64(w.Partitions*max(1, w.Subscriptions)), maxPartitions)
	limit("messageSize", float64(w.MessageSize), maxMessageSize)
	limit("randomizedPayloadPoolSize", float64(w.PoolSize), maxPoolSize)
	limit("randomizedPayloadPoolSize x messageSize", float64(w.PoolSize)*float64(w.MessageSize), maxPoolBytes)
	limit("warmupDurationMinutes", w.Warmup.Minutes(), loadgen.MaxDuration.Minutes())
	limit("testDurationMinutes", w.Duration.Minutes(), loadgen.MaxDuration.Minutes())
	return errors.Join(errs...)
}
