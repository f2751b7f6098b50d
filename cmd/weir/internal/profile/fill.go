package profile

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Port is one of the ports of a node. Its value is the flag and the key of its addresses.
type Port string

// The ports that commands connect to.
const (
	Kafka   Port = "broker"
	Cluster Port = "cluster"
	HTTP    Port = "http"
)

// Ports lists every Port.
var Ports = []Port{Kafka, Cluster, HTTP}

// setting is a key other than an address.
type setting struct {
	name   string
	port   Port
	isPath bool
	// replacedBy are the other flags that override it, because they name another identity or secret.
	replacedBy []string
}

// Password and HTTPToken are the names under which Fill asks its given function about secrets in the environment.
const (
	Password  = "password"
	HTTPToken = "http-token"
)

// Registry is the key of the schema registry's URL, and the prefix of its other keys. They count as settings of the
// Kafka port, because the registry belongs to the cluster whose records it describes.
const Registry = "schema-registry"

var settings = []setting{
	{"tls", Kafka, false, nil},
	{"tls-ca", Kafka, true, nil},
	{"tls-cert", Kafka, true, []string{"tls-key"}},
	{"tls-key", Kafka, true, []string{"tls-cert"}},
	{"tls-server-name", Kafka, false, nil},
	{"user", Kafka, false, []string{"token-file"}},
	{"password-file", Kafka, true, []string{"user", "token-file", Password}},
	{"sasl-mechanism", Kafka, false, []string{"token-file"}},
	{"token-file", Kafka, true, []string{"user", "password-file"}},
	{Registry, Kafka, false, nil},
	{Registry + "-user", Kafka, false, []string{Registry + "-token-file"}},
	{Registry + "-password-file", Kafka, true, []string{Registry + "-user", Registry + "-token-file"}},
	{Registry + "-token-file", Kafka, true, []string{Registry + "-user", Registry + "-password-file"}},
	{Registry + "-tls-ca", Kafka, true, nil},
	{Registry + "-tls-cert", Kafka, true, []string{Registry + "-tls-key"}},
	{Registry + "-tls-key", Kafka, true, []string{Registry + "-tls-cert"}},
	{"cluster-tls-ca", Cluster, true, nil},
	{"cluster-tls-cert", Cluster, true, []string{"cluster-tls-key"}},
	{"cluster-tls-key", Cluster, true, []string{"cluster-tls-cert"}},
	{"cluster-tls-server-name", Cluster, false, nil},
	{"http-tls-ca", HTTP, true, nil},
	{"http-token-file", HTTP, true, []string{HTTPToken}},
}

// Addresses returns the profile's addresses of a port.
func (p *Profile) Addresses(port Port) []string { return p.addresses[port] }

// Fill returns the values, by flag name, of a port's settings that the user has left open. given returns the value of
// a flag that the command line or the environment has set. The caller checks a given address with Lists first.
func (p *Profile) Fill(port Port, given func(name string) (string, bool)) map[string]string {
	isGiven := func(name string) bool {
		_, set := given(name)
		return set
	}
	tls, _ := given("tls")
	registry, namesRegistry := given(Registry)
	otherRegistry := namesRegistry && registry != p.values[Registry]
	values := map[string]string{}
	for _, s := range settings {
		value, present := p.values[s.name]
		switch {
		case !present, s.port != port, isGiven(s.name), slices.ContainsFunc(s.replacedBy, isGiven):
		case tls == "false" && strings.HasPrefix(s.name, "tls-"): // each of them would imply TLS
		case otherRegistry && strings.HasPrefix(s.name, Registry): // it must not get this one's login
		default:
			values[s.name] = value
		}
	}
	return values
}

// Lists reports whether the profile has every one of the addresses, which are separated by commas.
func (p *Profile) Lists(port Port, addresses string) bool {
	// An address without a scheme means what it does to the CLI, so that http:// cannot match an HTTPS port.
	scheme := "http"
	if p.values["http-tls-ca"] != "" {
		scheme = "https"
	}
	list := splitAddresses(addresses)
	for _, address := range list {
		want, valid := parseEndpoint(port, address)
		same := func(listed string) bool {
			e, _ := parseEndpoint(port, listed)
			return e.host == want.host && e.port == want.port && cmp.Or(e.scheme, scheme) == cmp.Or(want.scheme, scheme)
		}
		if !valid || !slices.ContainsFunc(p.addresses[port], same) {
			return false
		}
	}
	return len(list) > 0
}

// SharesAddress reports whether two profiles have an address in common, and so lead to the same cluster.
func (p *Profile) SharesAddress(other *Profile) bool {
	return slices.ContainsFunc(Ports, func(port Port) bool {
		return slices.ContainsFunc(other.addresses[port], func(address string) bool { return p.Lists(port, address) })
	})
}

func splitAddresses(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

// endpoint is an address in a form that can be compared. Names are not resolved.
type endpoint struct {
	scheme, host string
	port         uint64
}

func parseEndpoint(port Port, address string) (e endpoint, valid bool) {
	address = strings.ToLower(address)
	scheme, rest, isURL := strings.Cut(address, "://")
	if isURL && port == HTTP && (scheme == "http" || scheme == "https") {
		e.scheme, address = scheme, strings.TrimSuffix(rest, "/")
	}
	if port == Kafka && !strings.Contains(address, ":") {
		address += ":9092"
	}
	host, number, err := net.SplitHostPort(address)
	if err != nil || host == "" || strings.ContainsAny(host, "/@") {
		return e, false
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.String()
	}
	if host == "127.0.0.1" {
		host = "localhost"
	}
	e.host = host
	e.port, err = strconv.ParseUint(number, 10, 16)
	return e, err == nil
}
