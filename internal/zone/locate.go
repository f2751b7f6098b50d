package zone

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const clientIDKey = "zone="

// FromClientID returns NAME from the first "zone=NAME" in a comma-separated client id, or "". NAME includes
// whatever a framework has appended to the id, which [Known.Resolve] removes.
func FromClientID(id string) string {
	for part := range strings.SplitSeq(id, ",") {
		if name, found := strings.CutPrefix(strings.TrimSpace(part), clientIDKey); found {
			return name
		}
	}
	return ""
}

// TrimClientID returns a client id without its zone.
func TrimClientID(id string) string {
	if !strings.Contains(id, clientIDKey) {
		return id
	}
	isZone := func(part string) bool { return strings.HasPrefix(strings.TrimSpace(part), clientIDKey) }
	return strings.Join(slices.DeleteFunc(strings.Split(id, ","), isZone), ",")
}

// Subnet says that the clients with these addresses are in a zone.
type Subnet struct {
	Zone   string
	Prefix netip.Prefix
}

// Subnets maps client addresses to zones. The longest prefix wins.
type Subnets []Subnet

// Locate returns the zone of an address ("ip:port"), or "".
func (s Subnets) Locate(address string) string {
	if len(s) == 0 {
		return ""
	}
	parsed, err := netip.ParseAddrPort(address)
	if err != nil {
		return ""
	}
	ip := parsed.Addr().Unmap().WithZone("")
	name, longest := "", -1
	for _, subnet := range s {
		if subnet.Prefix.Bits() > longest && subnet.Prefix.Contains(ip) {
			name, longest = subnet.Zone, subnet.Prefix.Bits()
		}
	}
	return name
}

// Known has the zones that a client may name.
type Known struct {
	Racks   []string // of the brokers, including those that are gone
	Subnets Subnets  // may also list zones that have only clients
}

// Clues are what a connection says about its client's zone. Each may be empty.
type Clues struct {
	Named  string // by FromClientID
	Subnet string // by Subnets.Locate
	Rack   string // Kafka's client.rack
}

// Location is what follows from Clues.
type Location struct {
	// Zone is that of the client's name or address, or "". Routing cannot use client.rack, which only some of a client's
	// connections send. A name that is no known zone comes last: it gets no route, but brokers may yet start there, and
	// its clients should have their fallbacks by then.
	Zone string
	// Metered is the first known zone of the client's name, its address and its rack, or "".
	Metered string
	// Unmatched is the first clue that is no broker's rack, or "".
	Unmatched string
}

// Resolve finds a client's zone. A name overrides a subnet only if it is a broker's rack, because any other is more
// likely a mistake. A cluster without racks has nothing to compare with, and takes the clues as they are.
func (k Known) Resolve(c Clues) Location {
	if len(k.Racks) == 0 {
		zone := cmp.Or(c.Named, c.Subnet)
		return Location{Zone: zone, Metered: cmp.Or(zone, c.Rack)}
	}
	var l Location
	named := k.withoutSuffix(c.Named)
	if k.IsRack(named) {
		l.Zone = named
	} else {
		l.Zone = cmp.Or(c.Subnet, named)
	}
	l.Metered = l.Zone
	if l.Zone == "" && (k.IsRack(c.Rack) || k.Subnets.Has(c.Rack)) {
		l.Metered = c.Rack
	}
	l.Zone = cmp.Or(l.Zone, c.Named)
	for _, name := range []string{cmp.Or(named, c.Named), c.Subnet, c.Rack} {
		if name != "" && !k.IsRack(name) {
			l.Unmatched = name
			break
		}
	}
	return l
}

// IsRack reports whether a broker has or had this rack.
func (k Known) IsRack(name string) bool { return slices.Contains(k.Racks, name) }

// withoutSuffix returns the longest known zone with which text begins, or "". Frameworks append to the configured
// client id after a separator: Kafka Streams, Connect and Spring after "-", and MirrorMaker after "|".
func (k Known) withoutSuffix(text string) (longest string) {
	try := func(zone string) {
		suffix, found := strings.CutPrefix(text, zone)
		next, _ := utf8.DecodeRuneInString(suffix) // neither a letter nor a digit if there is no suffix
		if found && len(zone) > len(longest) && !unicode.IsLetter(next) && !unicode.IsDigit(next) {
			longest = zone
		}
	}
	for _, rack := range k.Racks {
		try(rack)
	}
	for _, subnet := range k.Subnets {
		try(subnet.Zone)
	}
	return longest
}
