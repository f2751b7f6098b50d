package fleet

import (
	"fmt"
	"slices"
	"strings"
)

// Named is a pool with the name that its provider knows it by, such as that of an Auto Scaling group.
type Named struct {
	Key
	Name string
}

// ParseNames reads the pools of both markets. Each argument is empty, NAME, or ZONE=NAME,ZONE=NAME,...
func ParseNames(spot, onDemand string) ([]Named, error) {
	pools, err := parseMarket(Spot, spot)
	if err != nil {
		return nil, err
	}
	more, err := parseMarket(OnDemand, onDemand)
	if err != nil {
		return nil, err
	}
	pools = append(pools, more...)
	for i, p := range pools {
		for _, earlier := range pools[:i] {
			switch {
			case p.Name == earlier.Name:
				return nil, fmt.Errorf("%q is named twice; use one for each zone and market", p.Name)
			case p.Key == earlier.Key:
				return nil, fmt.Errorf("%q and %q are both the %s; remove one", earlier.Name, p.Name, p.Key)
			case (p.Zone == "") != (earlier.Zone == ""):
				return nil, fmt.Errorf("only one of %q and %q has a zone; write both as ZONE=NAME", earlier.Name, p.Name)
			}
		}
	}
	return pools, nil
}

func parseMarket(market Market, text string) (pools []Named, _ error) {
	if text == "" {
		return nil, nil
	}
	if !strings.Contains(text, "=") {
		return []Named{{Key{Market: market}, text}}, nil
	}
	for entry := range strings.SplitSeq(text, ",") {
		zone, name, _ := strings.Cut(entry, "=")
		zone, name = strings.TrimSpace(zone), strings.TrimSpace(name)
		if name == "" || zone == "" && entry != text { // a lone =NAME is a name that contains "="
			return nil, fmt.Errorf("entry %q of %q: expected ZONE=NAME", entry, text)
		}
		pools = append(pools, Named{Key{zone, market}, name})
	}
	return pools, nil
}

// ZonesOf returns the zones that have a pool, sorted.
func ZonesOf(pools []Named) (zones []string) {
	for _, p := range pools {
		if p.Zone != "" {
			zones = append(zones, p.Zone)
		}
	}
	slices.Sort(zones)
	return slices.Compact(zones)
}
