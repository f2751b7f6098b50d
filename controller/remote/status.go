package remote

import (
	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/internal/host"
)

// LeaderStatus returns the status of the controller that leads a quorum. Errors: those of Sync.
func (c *Client) LeaderStatus(sc *host.Scope) (api.StatusAnswer, error) {
	for {
		// Any controller responds to Status, but only a leader with a quorum completes a Sync.
		if _, err := c.Sync(sc); err != nil {
			return api.StatusAnswer{}, err
		}
		if status, err := c.StatusOf(sc, c.target()); err == nil && status.Leads {
			return status, nil
		}
		if err := c.pause(sc, pauseHigh); err != nil {
			return api.StatusAnswer{}, err
		}
	}
}

// StatusOf makes one attempt to get the status of the controller at addr.
func (c *Client) StatusOf(sc *host.Scope, addr string) (api.StatusAnswer, error) {
	p, err := c.cfg.Pool.Call(sc, addr, api.Status, nil, readWait)
	if err != nil {
		return api.StatusAnswer{}, err
	}
	return api.DecodeStatus(p)
}
