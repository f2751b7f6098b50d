package main

import (
	"github.com/spf13/pflag"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/node"
)

type tracingSettings struct{}

func (*tracingSettings) flags(*pflag.FlagSet) {}

func (*tracingSettings) validate(*serverConfig) error { return nil }

func (*tracingSettings) apply(host.Host, *serverConfig, *node.Config) error { return nil }

func (*tracingSettings) close() {}
