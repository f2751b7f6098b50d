package merge

import (
	"cmp"
	"time"
)

// Config sets when merging happens. A zero field takes its default.
type Config struct {
	Interval time.Duration `json:"interval_ns,omitempty"` // between rounds; 1 s
	// A tier is merged when it has FanIn roots (64) or TierExtents extents (100,000, at least 4 per stream).
	FanIn       int `json:"fan_in,omitempty"`
	TierExtents int `json:"tier_extents,omitempty"`
	// Age is how long small runs wait in a tier 0 that is not full; each higher tier waits 8 times longer. 10 min.
	Age           time.Duration `json:"age_ns,omitempty"`
	SmallRunBytes uint64        `json:"small_run_bytes,omitempty"` // smaller runs are worth copying; 32 KiB
	ObjectBytes   int64         `json:"object_bytes,omitempty"`    // target size of a copy; 16 MiB
	JobBytes      uint64        `json:"job_bytes,omitempty"`       // the most that one job copies; 512 MiB
	// ReclaimDelay is how long a partly expired object may take to expire wholly before it is rewritten; 90 s.
	ReclaimDelay time.Duration `json:"reclaim_delay_ns,omitempty"`
	// ExpireDelay is the longest that a copy keeps its dead bytes, as it can span days and expire all the while. The
	// default is a day, or ReclaimDelay if that is set.
	ExpireDelay time.Duration `json:"expire_delay_ns,omitempty"`
	// KeyMapBytes is the memory for the key map of log compaction. The broker derives the default from its memory.
	KeyMapBytes int64 `json:"key_map_bytes,omitempty"`
}

func (c Config) withDefaults() Config {
	return Config{
		Interval:      cmp.Or(c.Interval, time.Second),
		FanIn:         max(2, cmp.Or(c.FanIn, 64)),
		TierExtents:   cmp.Or(c.TierExtents, 100_000),
		Age:           cmp.Or(c.Age, 10*time.Minute),
		SmallRunBytes: cmp.Or(c.SmallRunBytes, 32<<10),
		ObjectBytes:   cmp.Or(c.ObjectBytes, 16<<20),
		JobBytes:      cmp.Or(c.JobBytes, 512<<20),
		ReclaimDelay:  cmp.Or(c.ReclaimDelay, 90*time.Second),
		ExpireDelay:   cmp.Or(c.ExpireDelay, c.ReclaimDelay, 24*time.Hour),
	}
}
