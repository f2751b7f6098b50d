package server

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/controller/elastic/machine"
)

const (
	// controllerShare is the part of its machine that a controller plans to use as a broker. The rest leaves room for
	// Raft and for the other brokers' requests to the controllers.
	controllerShare = 0.8

	gp3Throughput = 125 << 20 // bytes per second, without --ebs-throughput
	ebsOperation  = 256 << 10 // the most bytes that count as one of --ebs-iops
)

// capacity returns what a broker on this instance can carry. It returns 0, which leaves the node's default, if the
// flags decide that or the instance's bandwidth is unknown.
func (a *awsSettings) capacity(ctx context.Context, log *slog.Logger, c *serverConfig, cores int) int64 {
	if !a.useMetadata || !slices.Contains(c.Roles, roleBroker) || c.elastic.capacity != 0 || c.uploads.bandwidth != 0 {
		return 0
	}
	bandwidth, err := a.session.Bandwidth(ctx)
	// The broker starts anyway. The IAM policies of older releases lack the right, and a cluster that has lost a spot
	// instance needs its replacement more than an exact plan.
	if err != nil {
		log.Warn("cannot read this instance's bandwidth, so the broker has the default capacity until it restarts, and "+
			"the autoscaler may launch too many brokers; allow ec2:DescribeInstanceTypes and a route to EC2's API, or "+
			"set --capacity, and restart the broker",
			"capacity", cli.ByteSize(load.DefaultCapacity).String(), "error", err)
		return 0
	}
	capacity := machine.Type{Cores: cores, Bandwidth: bandwidth}.Capacity()
	if slices.Contains(c.Roles, roleController) {
		capacity = int64(controllerShare * float64(capacity))
	}
	if a.useEBS && c.WAL == WALOnVolume { // or the volume would saturate at a load that the autoscaler takes for light
		capacity = min(capacity, a.volumeThroughput())
	}
	log.Info("set the capacity from the instance type", "capacity", capacity, "bandwidth", bandwidth, "cores", cores)
	return capacity
}

// volumeThroughput returns the most bytes per second that a WAL volume takes.
func (a *awsSettings) volumeThroughput() int64 {
	if a.volume.HasThroughput() {
		return cmp.Or(int64(a.volume.Throughput)<<20, gp3Throughput)
	}
	return int64(a.volume.IOPS) * ebsOperation
}
