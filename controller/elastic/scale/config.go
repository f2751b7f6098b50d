package scale

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/controller/elastic/fleet"
)

// Config configures the autoscaler. It must be the same on every controller.
type Config struct {
	Provider fleet.Provider // nil disables autoscaling
	// Min and Max bound the fleet's instances. Brokers outside the fleet add capacity but do not count.
	Min, Max int
	Target   float64       // network utilisation to stay below; 0 = 0.8
	Lead     time.Duration // time from a launch until the broker serves; 0 = 2 min
	Cooldown time.Duration // how long a broker must be surplus before it is drained; 0 = 1 min
	Headroom Headroom
	Schedule *Schedule // nil = none
}

func (c *Config) fill() {
	c.Target = cmp.Or(c.Target, 0.8)
	c.Lead, c.Cooldown = cmp.Or(c.Lead, 2*time.Minute), cmp.Or(c.Cooldown, time.Minute)
	c.Max = max(c.Max, c.Min)
}

// Headroom is capacity that is kept beyond what the traffic needs, for load that arrives faster than an instance boots.
// It is the value of a flag: a number of brokers, or a percentage of the traffic.
type Headroom struct{ Brokers, Percent int }

const maxHeadroom = 1000

// Set parses "4" or "50%".
func (h *Headroom) Set(s string) error {
	digits, percent := strings.CutSuffix(strings.TrimSpace(s), "%")
	n, err := strconv.Atoi(strings.TrimSpace(digits))
	switch {
	case err != nil || n < 0 || n > maxHeadroom:
		return fmt.Errorf("expected a number of brokers, such as 2, or a percentage of the traffic, such as 50%%, "+
			"from 0 to %d", maxHeadroom)
	case percent:
		*h = Headroom{Percent: n}
	default:
		*h = Headroom{Brokers: n}
	}
	return nil
}

func (h *Headroom) String() string {
	if h.Percent > 0 {
		return fmt.Sprintf("%d%%", h.Percent)
	}
	return strconv.Itoa(h.Brokers)
}

// Type names the flag's value in --help.
func (*Headroom) Type() string { return "BROKERS|PERCENT%" }

// size is packing.size with the headroom added.
func (h *Headroom) size(pack *packing, traffic float64, limit int) int {
	return pack.size(traffic*(1+float64(h.Percent)/100), limit) + h.Brokers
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
