package manager

import (
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/host"
)

func (c *call) vhosts(sc *host.Scope) (manage.Page[manage.VHost], error) {
	err := c.bus().Routes().Sync(sc)
	hosts, pager := bus.Hosts(c.bus()), manage.NewPager[manage.VHost](&c.Request)
	for _, v := range hosts.All() {
		if hosts.Visible(v) {
			pager.Add(manage.VHost{VHost: v.Name, Prefix: v.Prefix()}, v.Name)
		}
	}
	return pager.Page(), err
}

// createVHost keeps the settings of one that exists.
func (c *call) createVHost(sc *host.Scope) error {
	if err := c.bus().Routes().Sync(sc); err != nil {
		return err
	}
	hosts := bus.Hosts(c.bus())
	v, missing := hosts.Get(c.Name)
	if missing != nil {
		v.Name = c.Name
	}
	_, err := hosts.Put(sc, v)
	return err
}
