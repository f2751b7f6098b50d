package server

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/internal/zone"
)

// routingNodeIDMax is below the ids that Metadata gives to fallback brokers.
const routingNodeIDMax = zone.FallbackIDBase - 1

// zoneSettings say how a broker finds the zones of its clients, and configure zone routing.
type zoneSettings struct {
	optionalSteps

	subnets  SubnetsFlag
	routing  bool
	listener string
	ports    portsFlag
	interval time.Duration
	minRate  MinRateFlag

	option        string // the name of any --zone-routing-* flag that was set
	intervalGiven bool   // the interval was set, even to its default, so it does not follow the budget
}

func (z *zoneSettings) flags(f *pflag.FlagSet) {
	f.Var(&z.subnets, "zone-subnets",
		"zones of clients by address, as ZONE=CIDR,…; the longest prefix wins, and zone=NAME in a client id overrides it")
	f.BoolVar(&z.routing, "zone-routing", false, "connect Kafka clients to brokers of their own zone, and carry records "+
		"between zones through the object store, which adds latency; set it on every broker")

	z.ports.PortRange = zone.PortsFrom(zone.DefaultFirstPort, zone.DefaultPorts)
	var options pflag.FlagSet
	options.StringVar(&z.listener, "zone-routing-listener", "", "name of the routed Kafka listener (default: --listen)")
	options.Var(&z.ports, "zone-routing-ports", "ports that routed clients must reach on the listener's host: up to one "+
		"for each broker of the other zones, and one more; brokers on one host need different ranges")
	options.DurationVar(&z.interval, "zone-routing-interval", zone.DefaultInterval,
		"how often a broker writes routed records to the object store; half the time costs twice the requests; "+
			"unless set, it grows to one per PUT of --wal-budget, up to 1s")
	interval := options.Lookup("zone-routing-interval")
	interval.Value = watchedFlag{interval.Value, func() { z.intervalGiven = true }}
	options.Var(&z.minRate, "zone-routing-min-rate", MinRateUsage)
	options.VisitAll(func(option *pflag.Flag) {
		f.Var(watchedFlag{option.Value, func() { z.option = option.Name }}, option.Name, option.Usage)
	})
}

func (z *zoneSettings) validate(c *serverConfig) error {
	switch {
	case !z.routing && z.option != "":
		return fmt.Errorf("--%s applies only with --zone-routing; set that too, or remove it", z.option)
	case z.needsRack() == "":
		return nil
	case c.ClusterListen == "":
		return fmt.Errorf("%s applies only in cluster mode; also set --cluster-listen and --rack", z.needsRack())
	case !z.routing:
		return nil
	case z.interval < time.Millisecond || z.interval > zone.IntervalMax:
		return fmt.Errorf("--zone-routing-interval %s: must be between 1ms and %s", z.interval, zone.IntervalMax)
	case c.controllerOnly(): // it may share the brokers' file, and opens none of their listeners
		return nil
	case c.NodeID > routingNodeIDMax:
		return fmt.Errorf("--node-id %d: must be at most %d with --zone-routing", c.NodeID, routingNodeIDMax)
	}
	return z.checkListener(c)
}

// needsRack returns the name of a flag that is set and that needs the broker's zone (--rack), or "" if there is none.
func (z *zoneSettings) needsRack() string {
	switch {
	case z.routing:
		return "--zone-routing"
	case len(z.subnets.Subnets) > 0:
		return "--zone-subnets"
	}
	return ""
}

func (z *zoneSettings) checkListener(c *serverConfig) error {
	routed, err := z.findListener(c.listeners.specs)
	if err != nil {
		return err
	}
	if routed.protocol != protocolPlaintext && (!c.security.tls.Enabled() || c.security.mode != tlsRequire) {
		return fmt.Errorf("--zone-routing passes the logins and records of listener %s over the cluster port, which must "+
			"then require TLS; set --cluster-tls-cert, --cluster-tls-key and --cluster-tls-ca, with --cluster-tls-mode %s",
			routed.name, tlsRequire)
	}
	type bound struct{ name, addr string }
	others := []bound{{"--cluster-listen", c.ClusterListen}, {"--gossip-listen", c.GossipListen}, {"--http", c.HTTP}}
	for _, spec := range c.listeners.specs {
		others = append(others, bound{"listener " + spec.name, spec.listen})
	}
	for _, other := range others {
		port, err := splitAddr(other.addr)
		if err == nil && z.ports.Contains(int(port)) && mayShareHost(routed.listen, other.addr) {
			return fmt.Errorf("--zone-routing-ports %s includes the port of %s (%s); choose another range",
				z.ports, other.name, other.addr)
		}
	}
	return nil
}

// findListener returns the Kafka listener that zone routing applies to. It also normalises z.listener, to upper case or
// to "" for the first listener, because nodes compare the flag's value with each other.
func (z *zoneSettings) findListener(specs []listenerSpec) (listenerSpec, error) {
	z.listener = strings.ToUpper(strings.TrimSpace(z.listener))
	if z.listener == "" || z.listener == specs[0].name {
		z.listener = ""
		return specs[0], nil
	}
	var names []string
	for _, spec := range specs {
		if spec.serves != nil {
			continue
		}
		if spec.name == z.listener {
			return spec, nil
		}
		names = append(names, spec.name)
	}
	return listenerSpec{}, fmt.Errorf("--zone-routing-listener %q: no Kafka listener has that name; use %s",
		z.listener, strings.Join(names, " or "))
}

// mayShareHost reports whether two listen addresses could collide on a port.
func mayShareHost(a, b string) bool {
	hostA, _, _ := net.SplitHostPort(a)
	hostB, _, _ := net.SplitHostPort(b)
	ipA, ipB := net.ParseIP(hostA), net.ParseIP(hostB)
	return ipA == nil || ipB == nil || ipA.IsUnspecified() || ipB.IsUnspecified() || ipA.Equal(ipB)
}

// provide checks the rack, which a server may have learnt from its machine since validate.
func (z *zoneSettings) provide(h *oshost.Host, c *serverConfig, _ *node.Config) error {
	if z.needsRack() == "" || c.controllerOnly() {
		return nil
	}
	if c.Rack == "" {
		return errors.New(z.needsRack() + " needs the zone of this broker; set --rack, or in Kubernetes label its Node")
	}
	if err := zone.CheckName(c.Rack); err != nil {
		return fmt.Errorf("--rack with %s: %w", z.needsRack(), err)
	}
	if len(z.subnets.Subnets) > 0 && !z.subnets.Has(c.Rack) {
		h.Log().Warn("--zone-subnets has no subnet in this broker's zone; its zones must be spelled like --rack",
			"rack", c.Rack)
	}
	return nil
}

func (z *zoneSettings) configure(c *serverConfig, cfg *node.Config) error {
	if c.controllerOnly() {
		return nil
	}
	cfg.Zones.Subnets = z.subnets.Subnets
	if !z.routing {
		return nil
	}
	cfg.Zones.Routing = zone.Routing{
		Enabled: true, Listener: z.listener, FirstPort: z.ports.First, Ports: z.ports.Len(),
		MinRate: z.minRate.For(c.prices.table, z.interval),
	}
	if z.intervalGiven {
		cfg.Zones.Routing.Interval = z.interval
	} else {
		cfg.Zones.Routing.MinRateFollows = !z.minRate.given
	}
	return nil
}

// watchedFlag reports that a flag was set, even to its default, and even from the environment or the file.
type watchedFlag struct {
	pflag.Value
	onSet func()
}

func (f watchedFlag) Set(s string) error {
	if s != "" {
		f.onSet()
	}
	return f.Value.Set(s)
}

// SubnetsFlag is the value of --zone-subnets.
type SubnetsFlag struct{ zone.Subnets }

// Type lets a configuration file give a list.
func (*SubnetsFlag) Type() string { return listType }

// Set adds entries to the table.
func (f *SubnetsFlag) Set(s string) (err error) {
	f.Subnets, err = zone.ParseSubnets(f.String() + "," + s)
	return err
}

// MinRateUsage describes --zone-routing-min-rate.
const MinRateUsage = "routed bytes per second below which a broker sends records between zones directly; 0 always " +
	"uses the object store, and auto is the rate at which both cost the same by --prices"

// MinRateFlag is the value of --zone-routing-min-rate. The zero value is auto.
type MinRateFlag struct {
	given bool
	rate  cli.ByteSize
}

// Type names the flag's value in --help.
func (*MinRateFlag) Type() string { return "size" }

func (f *MinRateFlag) String() string {
	if !f.given {
		return "auto"
	}
	return f.rate.String()
}

// Set parses a size, or "auto".
func (f *MinRateFlag) Set(s string) error {
	f.given = !strings.EqualFold(strings.TrimSpace(s), "auto")
	if !f.given {
		return nil
	}
	return f.rate.Set(s)
}

// For returns the rate that was given. For auto, it returns the rate above which relaying records through the object
// store costs less, at these prices, than sending them between zones directly.
func (f *MinRateFlag) For(prices cost.Prices, interval time.Duration) int64 {
	if f.given {
		return int64(f.rate)
	}
	return prices.RelayBreakEven(interval)
}

// portsFlag is the value of --zone-routing-ports.
type portsFlag struct{ zone.PortRange }

// Type names the flag's value in --help.
func (*portsFlag) Type() string { return "FIRST-LAST" }

// Set parses "9700-9955".
func (f *portsFlag) Set(s string) (err error) {
	f.PortRange, err = zone.ParsePorts(s)
	return err
}
