package main

import (
	"github.com/spf13/pflag"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/node"
)

// configSection is a group of related server settings.
type configSection interface {
	flags(f *pflag.FlagSet)
	validate(c *serverConfig) error
	// apply opens the files that the settings name, and completes the node's configuration.
	apply(h host.Host, c *serverConfig, cfg *node.Config) error
}

func (c *serverConfig) sections() []configSection {
	return []configSection{&c.listeners, &c.acls, &c.tracing, &c.security, &c.forming}
}

func (c *serverConfig) applySections(h host.Host, cfg *node.Config) error {
	for _, s := range c.sections() {
		if err := s.apply(h, c, cfg); err != nil {
			return err
		}
	}
	return nil
}
