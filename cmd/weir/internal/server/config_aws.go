package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/fleet/ebsspec"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
)

// awsSettings configure the Auto Scaling groups of --fleet aws, EBS volumes and instance metadata.
type awsSettings struct {
	spotGroup, onDemandGroup string
	useMetadata, useEBS      bool
	volume                   ebsspec.VolumeSpec

	session AWS // set by open if any setting needs AWS
}

var defaultEBSVolume = ebsspec.VolumeSpec{Type: "gp3"}

func (a *awsSettings) flags(f *pflag.FlagSet) {
	f.StringVar(&a.spotGroup, "aws-spot-group", "",
		"with --fleet aws: Auto Scaling group of spot brokers"+zonePoolsUsage)
	f.StringVar(&a.onDemandGroup, "aws-on-demand-group", "",
		"with --fleet aws: Auto Scaling group of on-demand brokers"+zonePoolsUsage)
	f.BoolVar(&a.useMetadata, "aws-metadata", false, "use EC2 instance metadata for --instance-id, --spot, --rack, "+
		"--capacity, the region, credentials and termination notices")
	f.BoolVar(&a.useEBS, "volumes-ebs", false, "keep each WAL on its own EBS volume; requires --aws-metadata")
	f.StringVar(&a.volume.Type, "ebs-type", defaultEBSVolume.Type, "EBS volume type: gp3, gp3a, io1, io2 or io2a")
	f.Int32Var(&a.volume.IOPS, "ebs-iops", 0, "provisioned IOPS; required for io1, io2 and io2a (default: 3000)")
	f.Int32Var(&a.volume.Throughput, "ebs-throughput", 0, "provisioned MiB/s of a gp3 or gp3a volume (default: 125)")
}

func (a *awsSettings) validate(c *serverConfig) error {
	hasGroup := a.spotGroup != "" || a.onDemandGroup != ""
	switch {
	case c.elastic.provider == fleetAWS && !hasGroup:
		return errors.New("--fleet aws requires --aws-spot-group, --aws-on-demand-group or both")
	case c.elastic.provider != fleetAWS && hasGroup:
		return errors.New("--aws-spot-group and --aws-on-demand-group apply only with --fleet aws")
	case hasGroup && a.spotGroup == a.onDemandGroup:
		return fmt.Errorf("--aws-spot-group and --aws-on-demand-group both name %q; use one group for each", a.spotGroup)
	case c.ClusterListen == "" && (a.useMetadata || a.useEBS):
		return errors.New("--aws-metadata and --volumes-ebs apply only in cluster mode; also set --cluster-listen")
	case a.useMetadata && (c.elastic.instance != "" || c.elastic.spot):
		return errors.New("--aws-metadata sets --instance-id and --spot; remove them")
	case a.useEBS && !a.useMetadata:
		return errors.New("--volumes-ebs requires --aws-metadata, to find this instance and its zone")
	case a.useEBS && (c.Volumes != "" || c.VolumesExec != ""):
		return errors.New("--volumes-ebs replaces --volumes and --volumes-exec; set only one of them")
	case !a.useEBS && a.volume != defaultEBSVolume:
		return errors.New("--ebs-type, --ebs-iops and --ebs-throughput apply only with --volumes-ebs")
	}
	spot, onDemand := a.groups()
	return cmp.Or(a.volume.Validate(),
		c.elastic.checkPools("--aws-spot-group and --aws-on-demand-group", spot, onDemand))
}

// open loads the AWS configuration if any setting needs it, and completes c from the instance's metadata.
func (a *awsSettings) open(ctx context.Context, c *serverConfig) (err error) {
	if !a.useMetadata && c.elastic.provider != fleetAWS {
		return nil
	}
	if c.clouds.OpenAWS == nil {
		return notLinked("support for " + strings.Join(a.requested(c), " and "))
	}
	if a.session, err = c.clouds.OpenAWS(ctx, a.useMetadata); err != nil || !a.useMetadata {
		return err
	}
	instance, zone, spot := a.session.Instance()
	// Without this check, a service manager would restart a drained broker on its doomed instance.
	if notice, _ := a.session.Notice(ctx); notice != nil {
		return fmt.Errorf("instance %s has a termination notice (%s); not starting", instance, notice.Reason)
	}
	c.Rack, c.elastic.spot = cmp.Or(c.Rack, zone), spot
	// Only a broker without a fixed id becomes a fleet instance. Other nodes must run outside the fleet's groups.
	if !slices.Contains(c.Roles, roleController) && !c.nodeIDSet {
		c.elastic.instance = instance
	}
	return c.elastic.checkWAL(c)
}

// requested lists the flags in use that need AWS.
func (a *awsSettings) requested(c *serverConfig) (flags []string) {
	if c.elastic.provider == fleetAWS {
		flags = append(flags, "--fleet aws")
	}
	if a.useEBS {
		flags = append(flags, "--volumes-ebs")
	}
	if a.useMetadata {
		flags = append(flags, "--aws-metadata")
	}
	return flags
}

func (a *awsSettings) provider(*oshost.Host) (fleet.Provider, error) {
	pools, err := fleet.ParseNames(a.groups())
	if err != nil {
		return nil, err
	}
	return a.session.Groups(pools), nil
}

// ebsVolumes mounts each volume where --volumes would keep its directory.
func (a *awsSettings) ebsVolumes(h *oshost.Host, c *serverConfig) (host.Volumes, error) {
	dir, err := filepath.Abs(c.volumes())
	if err != nil {
		return nil, err
	}
	return a.session.EBS(h, a.volume, dir, c.VolumesTimeout)
}

// watchNotice returns a channel that receives the instance's termination notice; nil without --aws-metadata.
func (a *awsSettings) watchNotice(h *oshost.Host) <-chan TerminationNotice {
	if !a.useMetadata {
		return nil
	}
	notices := make(chan TerminationNotice, 1)
	h.Go(nil, "server.notice", func(sc *host.Scope) {
		if notice := a.session.AwaitNotice(sc, h.Log()); notice != nil {
			notices <- *notice
		}
	})
	return notices
}

// groups returns the two group flags as arguments for fleet.ParseNames, which reads ZONE=NAME. The name of an Auto
// Scaling group may itself contain "=". So unless a flag has a comma-separated list, groups puts "=" before such a
// name, which gives it an empty zone.
func (a *awsSettings) groups() (spot, onDemand string) {
	isList := strings.Contains(a.spotGroup+a.onDemandGroup, ",")
	escape := func(name string) string {
		if !isList && strings.Contains(name, "=") {
			return "=" + name
		}
		return name
	}
	return escape(a.spotGroup), escape(a.onDemandGroup)
}
