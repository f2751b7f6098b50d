package main

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirmq/weir/node"
)

func registerRequestMetrics(*prometheus.Registry, func() *node.Node) {}
