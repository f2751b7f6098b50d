package main

import (
	"github.com/spf13/pflag"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/node"
)

type listenerSettings struct{}

func (*listenerSettings) flags(*pflag.FlagSet) {}

func (*listenerSettings) validate(*serverConfig) error { return nil }

func (*listenerSettings) apply(host.Host, *serverConfig, *node.Config) error { return nil }
