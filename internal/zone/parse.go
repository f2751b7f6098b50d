package zone

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// maxName is the longest rack that the metadata stores.
const maxName = 255

// CheckName returns an error unless name can stand in a client id and in a subnet table.
func CheckName(name string) error {
	forbidden := func(r rune) bool { return !unicode.IsPrint(r) || strings.ContainsRune(` ,="'`, r) }
	if name == "" || len(name) > maxName || strings.ContainsFunc(name, forbidden) {
		return fmt.Errorf("zone %q: expected a name of 1 to %d bytes, without spaces, commas, quotes or =", name, maxName)
	}
	return nil
}

// ParseSubnets reads ZONE=CIDR entries, separated by commas or line ends. The result is sorted and has no duplicates,
// so that equal tables have the same String.
func ParseSubnets(text string) (Subnets, error) {
	var table Subnets
	for entry := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == '\n' }) {
		entry = strings.TrimSpace(entry)
		if entry == "" {
			continue
		}
		subnet, err := parseSubnet(entry)
		if err != nil {
			return nil, fmt.Errorf("entry %q: %w", entry, err)
		}
		table = append(table, subnet)
	}
	slices.SortStableFunc(table, func(a, b Subnet) int { return a.Prefix.Compare(b.Prefix) })
	table = slices.Compact(table)
	for i := 1; i < len(table); i++ {
		if table[i-1].Prefix == table[i].Prefix {
			return nil, fmt.Errorf("%s is in both %s and %s; remove one", table[i].Prefix, table[i-1].Zone, table[i].Zone)
		}
	}
	return table, nil
}

func parseSubnet(entry string) (Subnet, error) {
	name, cidr, _ := strings.Cut(entry, "=")
	name = strings.TrimSpace(name)
	prefix, err := netip.ParsePrefix(strings.TrimSpace(cidr))
	switch {
	case err != nil:
		return Subnet{}, errors.New("expected ZONE=CIDR for each subnet, such as a=10.0.0.0/20,a=10.1.0.0/20,b=10.2.0.0/20")
	case prefix.Addr().Is4In6():
		return Subnet{}, errors.New("an IPv4-mapped subnet matches no client; write it as IPv4")
	case prefix != prefix.Masked(): // either the address or the length is a mistake
		return Subnet{}, fmt.Errorf("the address is not the first of its subnet; correct the length, or write %s",
			prefix.Masked())
	}
	return Subnet{name, prefix}, CheckName(name)
}

// String returns the table as ParseSubnets reads it.
func (s Subnets) String() string {
	entries := make([]string, len(s))
	for i, subnet := range s {
		entries[i] = subnet.Zone + "=" + subnet.Prefix.String()
	}
	return strings.Join(entries, ",")
}

// Has reports whether the table has a subnet of a zone.
func (s Subnets) Has(name string) bool {
	return slices.ContainsFunc(s, func(subnet Subnet) bool { return subnet.Zone == name })
}

// PortRange is the ports on which a broker routes, including both ends.
type PortRange struct{ First, Last int }

// PortsFrom returns the range of count ports that begins at first.
func PortsFrom(first, count int) PortRange { return PortRange{first, first + count - 1} }

// ParsePorts reads FIRST-LAST, or FIRST..LAST as other flags write a range.
func ParsePorts(text string) (PortRange, error) {
	from, to, _ := strings.Cut(strings.Replace(text, "..", "-", 1), "-")
	first, firstErr := strconv.ParseUint(strings.TrimSpace(from), 10, 16)
	last, lastErr := strconv.ParseUint(strings.TrimSpace(to), 10, 16)
	switch {
	case firstErr != nil || lastErr != nil || first == 0:
		return PortRange{}, fmt.Errorf("expected FIRST-LAST with ports from 1 to 65535, such as %s",
			PortsFrom(DefaultFirstPort, DefaultPorts))
	case last <= first:
		return PortRange{}, errors.New("expected at least two ports, the lower first: one for each broker, and one more")
	}
	return PortRange{int(first), int(last)}, nil
}

// Len returns the number of ports.
func (r PortRange) Len() int { return r.Last - r.First + 1 }

// Contains reports whether a port is in the range.
func (r PortRange) Contains(port int) bool { return r.First <= port && port <= r.Last }

// String returns the range as ParsePorts reads it.
func (r PortRange) String() string { return fmt.Sprintf("%d-%d", r.First, r.Last) }
