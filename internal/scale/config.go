package scale

import (
	"cmp"
	"time"

	"github.com/weirmq/weir/internal/fleet"
)

// Config configures the autoscaler. It must be the same on every controller.
type Config struct {
	Provider fleet.Provider // nil disables autoscaling
	// Min and Max bound the fleet's instances. Brokers outside the fleet add capacity but do not count.
	Min, Max int
	Target   float64       // network utilisation to stay below; 0 = 0.8
	Lead     time.Duration // time from a launch until the broker serves; 0 = 2 min
	Cooldown time.Duration // how long a broker must be surplus before it is drained; 0 = 1 min
}

func (c *Config) fill() {
	c.Target = cmp.Or(c.Target, 0.8)
	c.Lead, c.Cooldown = cmp.Or(c.Lead, 2*time.Minute), cmp.Or(c.Cooldown, time.Minute)
	c.Max = max(c.Max, c.Min)
}

// Status is the autoscaler's state, for operators.
type Status struct {
	Enabled bool    `json:"enabled"`
	Summary string  `json:"summary"`         // the current size, the wanted size and why
	Error   string  `json:"error,omitempty"` // of the last provider call, if it failed
	Events  []Event `json:"events"`          // recent decisions, oldest first
}

// Event is one decision of the autoscaler.
type Event struct {
	Time   time.Time `json:"time"`
	Action string    `json:"action"`
	Reason string    `json:"reason"`
}
