package zone

import (
	"net/netip"
	"slices"
	"strings"
)

const clientIDKey = "zone="

// FromClientID returns NAME from the first "zone=NAME" in a comma-separated client id, or "".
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

// Locate returns the zone in a client's id, or else that of its address ("ip:port"), or else "".
func (s Subnets) Locate(clientID, address string) string {
	if name := FromClientID(clientID); name != "" || len(s) == 0 {
		return name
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
