package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // the container image has no time zone database

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/controller/elastic/scale"
	"github.com/weirmq/weir/internal/host/oshost"
)

// elasticSettings configure the balancer and the autoscaler.
type elasticSettings struct {
	optionalSteps

	balance, balanceConnections bool

	gatherBelow cli.ByteSize

	interval time.Duration
	capacity cli.ByteSize
	instance string
	spot     bool

	provider string
	size     ScaleRange
	scale    scale.Config
	schedule ScheduleSettings

	aws   awsSettings
	local localFleetSettings
	kube  kubernetesSettings
}

const (
	fleetAWS   = "aws"
	fleetLocal = "local"
	fleetMax   = 1000

	fleetKubernetes = "kubernetes"
)

func (e *elasticSettings) flags(f *pflag.FlagSet) {
	f.BoolVar(&e.balance, "balance", true, "move partitions to even out load; set it on every controller")
	f.BoolVar(&e.balanceConnections, "balance-connections", true, "end some non-Kafka connections of an overloaded "+
		"broker, so that they move to others; none ends if that would lose or repeat a message; "+
		"set it on every controller")
	f.Var(&e.gatherBelow, "gather-leaders-below", "keep all partition leaders on one broker while the cluster's "+
		"producers send fewer bytes per second than this, such as 3MiB, so that only one WAL is written; "+
		"set it on every controller (default: off)")
	f.DurationVar(&e.interval, "load-interval", load.DefaultInterval, "how often the controller leader measures load")
	f.Var(&e.capacity, "capacity", "network bytes per second, each way, that the balancer and autoscaler plan with "+
		"(default: --bandwidth, what --aws-metadata finds, or 100MiB)")
	f.StringVar(&e.instance, "instance-id", "", "fleet instance that this broker runs on; the autoscaler may remove it")
	f.BoolVar(&e.spot, "spot", false, "this machine is a spot instance: it has the spot price and may be reclaimed")
	f.StringVar(&e.provider, "fleet", "",
		"fleet provider for the autoscaler: aws, kubernetes or local; set it on every controller")
	f.Var(&e.size, "scale", "minimum and maximum number of fleet instances, such as 1..6")
	f.Float64Var(&e.scale.Target, "scale-target", 0.8, "network and CPU utilisation that the autoscaler stays below")
	f.DurationVar(&e.scale.Lead, "scale-lead", 2*time.Minute, "time from launching an instance until its broker serves")
	f.DurationVar(&e.scale.Cooldown, "scale-cooldown", time.Minute,
		"how long a broker must be surplus before the autoscaler drains it")
	f.Var(&e.scale.Headroom, "scale-headroom", HeadroomUsage)
	e.schedule.Flags(f)
	e.aws.flags(f)
	e.local.flags(f)
	e.kube.flags(f)
}

func (e *elasticSettings) validate(c *serverConfig) error {
	switch {
	case c.ClusterListen == "" && (e.provider != "" || e.instance != ""):
		return errors.New("--fleet and --instance-id apply only in cluster mode; also set --cluster-listen")
	case !slices.Contains([]string{"", fleetAWS, fleetKubernetes, fleetLocal}, e.provider):
		return fmt.Errorf("--fleet %q: must be %s, %s or %s", e.provider, fleetAWS, fleetKubernetes, fleetLocal)
	case (e.provider == "") != (e.size == ScaleRange{}):
		return errors.New("--fleet and --scale must be set together, such as --fleet aws --scale 1..6")
	case e.interval < 100*time.Millisecond || e.interval > time.Minute:
		return fmt.Errorf("--load-interval %s: must be between 100ms and 1m", e.interval)
	case e.capacity != 0 && e.capacity < 1<<10:
		return fmt.Errorf("--capacity %s: must be at least 1KiB; give a unit, such as 100MiB", e.capacity)
	case !(e.scale.Target >= 0.1 && e.scale.Target <= 0.95): // negated, so that NaN is refused too
		return fmt.Errorf("--scale-target %v: must be between 0.1 and 0.95", e.scale.Target)
	case e.scale.Lead <= 0 || e.scale.Cooldown <= 0:
		return errors.New("--scale-lead and --scale-cooldown must be positive")
	case e.provider == "" && (e.scale.Headroom != scale.Headroom{} || len(e.schedule.windows) > 0):
		return errors.New("--scale-headroom and --scale-schedule apply only to an autoscaler; also set --fleet and --scale")
	case e.provider != "" && e.scale.Headroom.Brokers > e.size.Max:
		return fmt.Errorf("--scale-headroom %s: more brokers than --scale %s allows; for a share of the traffic, "+
			"write %[1]s%%", &e.scale.Headroom, &e.size)
	}
	if _, err := e.schedule.Parse(e.size.Max); err != nil {
		return err
	}
	return cmp.Or(e.checkGathering(c), e.aws.validate(c), e.local.validate(c), e.kube.validate(c), e.checkWAL(c))
}

func (e *elasticSettings) checkGathering(c *serverConfig) error {
	switch {
	case e.gatherBelow == 0:
		return nil
	case c.ClusterListen == "":
		return errors.New("--gather-leaders-below applies only in cluster mode; also set --cluster-listen, or remove it")
	case !e.balance:
		return errors.New("--gather-leaders-below needs the balancer; remove it or --balance=false")
	case e.gatherBelow < 1<<10:
		return fmt.Errorf("--gather-leaders-below %s: must be at least 1KiB; give a unit, such as 3MiB", e.gatherBelow)
	}
	return nil
}

const zonePoolsUsage = ", or one for each zone as ZONE=NAME,ZONE=NAME"

// checkPools checks the values of the two flags that name a provider's pools.
func (e *elasticSettings) checkPools(flags, spot, onDemand string) error {
	pools, err := fleet.ParseNames(spot, onDemand)
	if err != nil {
		return fmt.Errorf("%s: %w", flags, err)
	}
	// Even a zone that usually runs one broker needs two instances while it has no on-demand broker.
	least := scale.ZoneMinimum * len(fleet.ZonesOf(pools))
	if e.size.Max < least {
		return fmt.Errorf("--scale %s: a zone may need %d brokers; raise the maximum to at least %d", &e.size,
			scale.ZoneMinimum, least)
	}
	return nil
}

// walUnderData reports whether the WAL is in the node's own data directory, where no other broker can recover it.
func (e *elasticSettings) walUnderData(c *serverConfig) bool {
	return c.WAL == WALOnVolume && !c.hasVolumeProvider()
}

// checkWAL refuses a WAL under --data on an instance that may be taken away with its disk.
func (e *elasticSettings) checkWAL(c *serverConfig) error {
	if (e.instance != "" || e.spot) && e.walUnderData(c) && c.ClusterListen != "" && slices.Contains(c.Roles, roleBroker) {
		return errors.New("the WAL of a spot or fleet broker must outlive its instance, or acknowledged records are " +
			"lost with it; set --volumes-ebs, --volumes-exec, --wal object, or --volumes for a shared directory")
	}
	return nil
}

// provide configures the balancer and the autoscaler, and opens the providers of EBS volumes and of the fleet.
func (e *elasticSettings) provide(h *oshost.Host, c *serverConfig, cfg *node.Config) (err error) {
	cfg.LocalWAL = e.walUnderData(c)
	if e.aws.useEBS && slices.Contains(c.Roles, roleBroker) {
		if cfg.Volumes, err = e.aws.ebsVolumes(h, c); err != nil {
			return fmt.Errorf("--volumes-ebs: %w", err)
		}
	}
	cfg.Balance.Disabled, cfg.Balance.Interval = !e.balance, e.interval
	cfg.Balance.KeepConnections = !e.balanceConnections
	cfg.Balance.GatherBelow = int64(e.gatherBelow)
	cfg.Capacity = cmp.Or(int64(e.capacity), e.aws.capacity(context.Background(), h.Log(), c, runtime.GOMAXPROCS(0)))
	cfg.Instance, cfg.Spot = e.instance, e.spot
	cfg.Scale = e.scale
	cfg.Scale.Min, cfg.Scale.Max = e.size.Min, e.size.Max
	if cfg.Scale.Schedule, err = e.schedule.Parse(e.size.Max); err != nil {
		return err
	}
	switch e.provider {
	case fleetAWS:
		cfg.Scale.Provider, err = e.aws.provider(h)
	case fleetLocal:
		cfg.Scale.Provider, err = e.local.provider()
	case fleetKubernetes:
		cfg.Scale.Provider, err = e.kube.provider()
	}
	return err
}

const HeadroomUsage = "spare capacity that the autoscaler keeps for sudden load: a number of brokers, such as 2, " +
	"or a percentage of the traffic, such as 50%"

// ScheduleSettings are the autoscaler's scheduled minimum sizes.
type ScheduleSettings struct {
	windows []string
	zone    string
}

func (s *ScheduleSettings) Flags(f *pflag.FlagSet) {
	f.StringArrayVar(&s.windows, "scale-schedule", nil, "minimum numbers of fleet instances by time of day, as "+
		"[DAYS] HH:MM-HH:MM=INSTANCES, such as 'mon-fri 08:30-18:00=12'; they are launched one --scale-lead earlier")
	f.StringVar(&s.zone, "scale-time-zone", "UTC", "IANA time zone of --scale-schedule, such as Europe/Berlin")
}

// Parse returns the schedule of a fleet of at most limit instances, or nil if there is none.
func (s *ScheduleSettings) Parse(limit int) (*scale.Schedule, error) {
	zone, err := time.LoadLocation(s.zone)
	if err != nil || zone == time.Local { // controllers must agree, whatever their machines are set to
		return nil, fmt.Errorf("--scale-time-zone %q: expected UTC or an IANA name, such as Europe/Berlin", s.zone)
	}
	schedule, err := scale.ParseSchedule(strings.Join(s.windows, ","), zone, limit)
	if err != nil {
		return nil, fmt.Errorf("--scale-schedule: %w", err)
	}
	return schedule, nil
}

// ScaleRange is the value of --scale. The zero value is unset.
type ScaleRange struct{ Min, Max int }

func (r *ScaleRange) String() string {
	if r.Max == 0 {
		return ""
	}
	return fmt.Sprintf("%d..%d", r.Min, r.Max)
}

// Type names the flag's value in --help.
func (r *ScaleRange) Type() string { return "MIN..MAX" }

// Set parses "1..6".
func (r *ScaleRange) Set(s string) error {
	from, to, _ := strings.Cut(s, "..")
	low, errLow := strconv.Atoi(strings.TrimSpace(from))
	high, errHigh := strconv.Atoi(strings.TrimSpace(to))
	if errLow != nil || errHigh != nil || low < 0 || high < max(low, 1) || high > fleetMax {
		return fmt.Errorf("expected MIN..MAX, such as 1..6, with MIN at most MAX and MAX from 1 to %d", fleetMax)
	}
	*r = ScaleRange{low, high}
	return nil
}
