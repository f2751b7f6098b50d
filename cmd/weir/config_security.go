package main

import (
	"github.com/spf13/pflag"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/node"
)

type clusterSecuritySettings struct{}

func (*clusterSecuritySettings) flags(*pflag.FlagSet) {}

func (*clusterSecuritySettings) validate(*serverConfig) error { return nil }

func (*clusterSecuritySettings) apply(host.Host, *serverConfig, *node.Config) error { return nil }
