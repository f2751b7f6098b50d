package server

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/node"
)

const (
	scrubRateDefault   = 16
	scrubRateMax       = 10_000
	scrubPeriodDefault = 7 * 24 * time.Hour
	scrubPeriodMin     = time.Minute
	scrubPeriodMax     = 366 * 24 * time.Hour
)

// scrubSettings are the server settings for the background search for missing and corrupt objects.
type scrubSettings struct {
	rate   int
	period time.Duration
}

func (s *scrubSettings) flags(f *pflag.FlagSet) {
	f.IntVar(&s.rate, "scrub-rate", scrubRateDefault, "the most object store requests per second, of up to 8MiB each, "+
		"with which one broker looks for missing and corrupt objects; 0 turns the scrub off")
	f.DurationVar(&s.period, "scrub-period", scrubPeriodDefault, "the time in which the scrub reads every object once; "+
		"it looks for missing objects at least every 20 minutes")
}

func (s *scrubSettings) apply(cfg *node.Config) error {
	switch {
	case s.rate < 0 || s.rate > scrubRateMax:
		return fmt.Errorf("--scrub-rate %d: must be between 0 (off) and %d requests per second", s.rate, scrubRateMax)
	case s.period < scrubPeriodMin || s.period > scrubPeriodMax:
		return fmt.Errorf("--scrub-period %s: must be between 1m and 366 days; to turn the scrub off, use --scrub-rate 0",
			s.period)
	case s.rate == 0 && s.period != scrubPeriodDefault:
		return errors.New("--scrub-period has no effect with --scrub-rate 0; remove one of the two")
	}
	cfg.ScrubRate = s.rate
	cfg.ScrubPeriod = s.period
	return nil
}
