//go:build nocloud

package main

import "github.com/weirmq/weir/cmd/weir/internal/server"

// linkedClouds returns no adapters, so the commands refuse GCS, Azure, OSS and EC2.
func linkedClouds() server.Clouds { return server.Clouds{} }
