package server

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

const anonymousFlag = "allow-anonymous"

// The names of ports in --allow-anonymous. listenerSpec.port has those of the other listeners.
const (
	portKafka   = "kafka"
	portCluster = "cluster"
	portGossip  = "gossip"
	portHTTP    = "http"
)

// anonymousPorts is the value of --allow-anonymous: the ports that may serve clients whom nothing identifies.
type anonymousPorts struct {
	all   bool
	names []string
}

func (a *anonymousPorts) flags(f *pflag.FlagSet) {
	flag := f.VarPF(a, anonymousFlag, "", "let other machines use ports that have no login or client certificate: all "+
		"of them, or those listed after =, such as kafka, kafka-NAME for a --listener, mqtt, http, cluster and gossip")
	flag.NoOptDefVal = "true"
}

// Type lets a configuration file give a list.
func (*anonymousPorts) Type() string { return listType }

func (a *anonymousPorts) String() string {
	if a.all {
		return "true"
	}
	return strings.Join(a.names, ",")
}

// Set takes true, false, or names separated by commas, which add to the earlier ones.
func (a *anonymousPorts) Set(value string) error {
	value = strings.ToLower(strings.TrimSpace(value))
	switch value {
	case "true", "1":
		a.all = true
	case "false", "0", "":
		*a = anonymousPorts{}
	default:
		for name := range strings.SplitSeq(value, ",") {
			a.names = append(a.names, strings.TrimSpace(name))
		}
	}
	return nil
}

// validate refuses a name that no port can have. A port that this node does not open may be named, because nodes with
// different roles can share one file.
func (a *anonymousPorts) validate(listeners []listenerSpec) error {
	known := []string{portKafka, portHTTP, portCluster, portGossip}
	for _, p := range clientProtocols {
		known = append(known, strings.ToLower(p.name))
	}
	for _, spec := range listeners {
		if !slices.Contains(known, spec.port) {
			known = append(known, spec.port)
		}
	}
	for _, name := range a.names {
		if !slices.Contains(known, name) {
			return fmt.Errorf("--%s: no port is named %q; use true for all ports, or any of %s",
				anonymousFlag, name, strings.Join(known, ", "))
		}
	}
	return nil
}

// allowsAnonymous reports whether the operator has allowed the named port to serve clients without an identity.
func (c *serverConfig) allowsAnonymous(port string) bool {
	return c.security.anonymous.all || slices.Contains(c.security.anonymous.names, port)
}

// identifiesClients reports whether every client of the listener must log in or show a certificate.
func (s *listenerSpec) identifiesClients() bool {
	return s.usesSASL() || s.clientAuth == clientAuthRequired
}

// openPort is a port that serves anyone who reaches it.
type openPort struct {
	name, address string
	remedy        string // how to give the port's clients an identity
}

// openPorts lists the ports of this node that do not identify their clients. The ports of zone routing have the host
// and the security of their Kafka listener, so they go by its name. The HTTP port is not listed, because without a
// token it starts and withholds what it would reveal.
func (c *serverConfig) openPorts() []openPort {
	var ports []openPort
	for _, spec := range c.listeners.specs {
		if !spec.identifiesClients() && !c.controllerOnly() {
			ports = append(ports, openPort{spec.port, spec.listen, spec.remedy()})
		}
	}
	if c.ClusterListen == "" {
		return ports
	}
	switch {
	case !c.security.tls.Enabled():
		ports = append(ports, openPort{portCluster, c.ClusterListen,
			"set --cluster-tls-cert, --cluster-tls-key and --cluster-tls-ca"})
	case c.security.mode != tlsRequire:
		ports = append(ports, openPort{portCluster, c.ClusterListen,
			"--cluster-tls-mode " + c.security.mode + " admits plaintext; use " + tlsRequire + " once every node dials TLS"})
	}
	var addresses node.Config
	c.gossipAddresses(&addresses)
	if addresses.GossipListen != "" && c.GossipKey == "" {
		ports = append(ports, openPort{portGossip, addresses.GossipListen,
			`set --gossip-key-file, or turn gossip off with --gossip-listen ""`})
	}
	return ports
}

// remedy says how to make the listener identify its clients.
func (s *listenerSpec) remedy() string {
	switch {
	case s.clientAuth == clientAuthOptional:
		return "client certificates are optional; require them, or a SASL login"
	case s.port == portKafka:
		return "require a login with --sasl-mechanisms, or client certificates with --tls-client-ca"
	}
	return "require a login with ?protocol=SASL_SSL or ?protocol=SASL_PLAINTEXT after its address"
}

// refuseAnonymous refuses to start with a port that strangers on the network could use, unless the operator has
// allowed that. It names all such ports at once, so that one more start is enough, and on one line, because weir dev
// repeats only that of a node's error.
func (c *serverConfig) refuseAnonymous() error {
	allowed := slices.Clone(c.security.anonymous.names)
	var refused []string
	for _, port := range c.openPorts() {
		if offLoopback(port.address) && !c.allowsAnonymous(port.name) {
			allowed = append(allowed, port.name)
			refused = append(refused, fmt.Sprintf("%s on %s (%s)", port.name, port.address, port.remedy))
		}
	}
	if len(refused) == 0 {
		return nil
	}
	return fmt.Errorf("anyone who reaches these ports could use them without a login or a certificate: %s. "+
		"Secure them, as weir init does, or listen on 127.0.0.1. If you trust everyone on the network, set "+
		"%[2]s=%[4]s or add --%[3]s=%[4]s",
		strings.Join(refused, ", "), cli.VariableName(anonymousFlag), anonymousFlag, strings.Join(allowed, ","))
}
