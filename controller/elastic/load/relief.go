package load

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/weirmq/weir/internal/rpc"
)

// ReliefMethod carries a Relief to a broker. The response is the number of connections that it ended. Both are JSON.
const ReliefMethod = rpc.BulkMethod | 118

// Relief asks a broker to end some movable connections, so that their clients connect to other brokers. Traffic is
// bytes per second, in plus out.
type Relief struct {
	Epoch       int64 `json:"epoch"`       // of the broker
	Connections int   `json:"connections"` // at most
	// Traffic is how much the ended connections should carry in total. 0 means that the broker has too many connections
	// rather than too much traffic, so that ending idle ones helps too.
	Traffic float64 `json:"traffic"`
	// Heaviest is the most traffic that one connection may have, because no other broker has room for more.
	Heaviest float64 `json:"heaviest"`
	// The broker measures its connections for one Period, and ends them in the course of another.
	Period time.Duration `json:"period_ns"`
}

// DecodeRelief reads the request of ReliefMethod.
func DecodeRelief(b []byte) (r Relief, _ error) {
	if err := json.Unmarshal(b, &r); err != nil {
		return Relief{}, err
	}
	if r.Connections <= 0 || r.Period <= 0 {
		return Relief{}, errors.New("load: a relief needs a positive number of connections and a period")
	}
	return r, nil
}

// Choose returns the indexes of the connections to end, given the traffic of each. It takes the first ones that
// qualify.
func (r Relief) Choose(traffic []float64) (chosen []int) {
	var least, moved float64
	if r.Traffic > 0 { // under a quarter of the mean traffic is not worth a disconnect
		for _, t := range traffic {
			least += t / float64(4*len(traffic))
		}
		least = max(least, negligible)
	}
	for i, t := range traffic {
		if len(chosen) == r.Connections || r.Traffic > 0 && moved >= r.Traffic {
			break
		}
		if t >= least && t <= r.Heaviest {
			chosen = append(chosen, i)
			moved += t
		}
	}
	return chosen
}
