package server

import (
	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
)

// configSection is a group of related server settings. A server takes each step below for all sections before it takes
// the next. weir restore stops after configure, and weir fsck after validate.
type configSection interface {
	flags(f *pflag.FlagSet)
	// validate checks the settings against each other and against those of other sections.
	validate(c *serverConfig) error
	// configure copies settings into the node's configuration. It opens nothing.
	configure(c *serverConfig, cfg *node.Config) error
	// provide gives the node its providers of volumes and instances, before the server waits for the object store.
	provide(h *oshost.Host, c *serverConfig, cfg *node.Config) error
	// apply opens the files that the settings name, and completes the node's configuration. The stores are open by then.
	apply(h host.Host, c *serverConfig, cfg *node.Config) error
}

// sections lists every group. The user sees the error of the first that fails.
func (c *serverConfig) sections() []configSection {
	return []configSection{
		&c.clusterSettings, &c.elastic, &c.listeners, &c.acls, &c.tracing, &c.security, &c.forming,
		&c.prices, &c.shared, &c.walCommit, &c.disklessSettings, &c.walStore, &c.zonal, &c.uploads,
		&c.podZone, &c.zones, // in this order: podZone provides the rack that zones checks
		&c.bootstrap, // after listeners, to whose configuration it adds
	}
}

// eachSection takes one step for all sections, and stops at the first error.
func (c *serverConfig) eachSection(step func(configSection) error) error {
	for _, s := range c.sections() {
		if err := step(s); err != nil {
			return err
		}
	}
	return nil
}

// optionalSteps is embedded in each section, which then defines only the steps in which it has work to do.
type optionalSteps struct{}

func (optionalSteps) validate(*serverConfig) error { return nil }

func (optionalSteps) configure(*serverConfig, *node.Config) error { return nil }

func (optionalSteps) provide(*oshost.Host, *serverConfig, *node.Config) error { return nil }

func (optionalSteps) apply(host.Host, *serverConfig, *node.Config) error { return nil }

// ApplyClientSettings gives cfg the listeners, logins and ACLs that weir server would have with the flags in args.
// The tests of other commands use it to secure a node that runs in their own process.
func ApplyClientSettings(h host.Host, args []string, cfg *node.Config) error {
	var c serverConfig
	f := pflag.NewFlagSet("server", pflag.ContinueOnError)
	c.flags(f)
	if err := f.Parse(args); err != nil {
		return err
	}
	if err := c.load(f); err != nil {
		return err
	}
	if err := c.listeners.apply(h, &c, cfg); err != nil {
		return err
	}
	return c.acls.apply(h, &c, cfg)
}
