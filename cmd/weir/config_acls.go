package main

import (
	"github.com/spf13/pflag"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/node"
)

type aclSettings struct{}

func (*aclSettings) flags(*pflag.FlagSet) {}

func (*aclSettings) validate(*serverConfig) error { return nil }

func (*aclSettings) apply(host.Host, *serverConfig, *node.Config) error { return nil }
