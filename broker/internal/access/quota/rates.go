package quota

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/weirmq/weir/controller/metadata"
)

// Kind is what a quota limits.
type Kind int

// The kinds, in the order of their keys.
const (
	Fetch   Kind = iota // bytes per second
	Produce             // bytes per second
	Request             // percent of one core
	Kinds
)

var keys = [Kinds]string{"consumer_byte_rate", "producer_byte_rate", "request_percentage"}

// String returns Kafka's key for the kind.
func (k Kind) String() string { return keys[k] }

// Rates holds the quotas of one entity by kind; 0 is not set.
type Rates [Kinds]float64

// Set validates and sets the quota with that key.
func (r *Rates) Set(key string, value float64) error {
	k := Kind(slices.Index(keys[:], key))
	switch {
	case k < 0:
		return fmt.Errorf("quota %.100q is not supported; use %s, %s or %s", key, Produce, Fetch, Request)
	case !(value > 0) || math.IsInf(value, 0):
		return fmt.Errorf("%s must be a finite number greater than 0; delete it to remove the limit", key)
	case k != Request && (value > math.MaxInt64 || value < 1 || math.Mod(value, 1) > 1e-6):
		return fmt.Errorf("%s must be a whole number of bytes per second, below 2^63", key)
	}
	r[k] = value
	return nil
}

// Remove unsets the quota with that key. As in Kafka, an unknown key is not an error.
func (r *Rates) Remove(key string) {
	if k := slices.Index(keys[:], key); k >= 0 {
		r[k] = 0
	}
}

// Settings returns the stored form, sorted by key.
func (r Rates) Settings() (settings []metadata.Config) {
	for k, rate := range r {
		if rate > 0 {
			settings = append(settings, metadata.Config{Key: keys[k], Value: strconv.FormatFloat(rate, 'g', -1, 64)})
		}
	}
	return settings
}

// ParseRates is the inverse of Rates.Settings. It skips settings that it does not understand.
func ParseRates(settings []metadata.Config) (r Rates) {
	for _, s := range settings {
		if value, err := strconv.ParseFloat(s.Value, 64); err == nil {
			_ = r.Set(s.Key, value)
		}
	}
	return r
}
