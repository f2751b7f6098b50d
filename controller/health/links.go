package health

import (
	"fmt"
	"strings"
)

// The causes that concern the network between nodes.
const (
	// LinkFailed means that the node reaches another only through a relay.
	LinkFailed Cause = "link_failed"
	// PeerUnreachable means that the node reaches a live broker on no path, or that none reaches its own broker.
	PeerUnreachable Cause = "peer_unreachable"
	// Isolated means that the broker has disconnected its clients and refuses new ones.
	Isolated Cause = "isolated"
)

// linksNamed bounds the links in one message.
const linksNamed = 8

// Link is a failed network link between two nodes.
type Link struct {
	From, To int32
	Relayed  bool
	Relay    int32
}

func (l Link) String() string {
	if l.Relayed {
		return fmt.Sprintf("node %d to node %d (through node %d)", l.From, l.To, l.Relay)
	}
	return fmt.Sprintf("node %d to node %d", l.From, l.To)
}

func (r *Report) addLinks(f Facts) {
	if f.Isolated {
		r.Problems = append(r.Problems, Problem{
			Isolated, "the broker has lost contact with its cluster and refuses clients, so that they try others", true,
		})
	}
	if list := listLinks(f.Links, true); list != "" {
		r.Problems = append(r.Problems, Problem{
			LinkFailed, "a controller relays the traffic of a failed link; check the network from " + list, false,
		})
	}
	if f.Unreachable {
		r.Problems = append(r.Problems, Problem{
			PeerUnreachable, "no node can connect to this broker; check its firewall and --cluster-advertise", true,
		})
		return
	}
	// Without a quorum the node cannot know which brokers are still live.
	if list := listLinks(f.Links, false); list != "" && !f.NoLeader && !f.NoLease {
		r.Problems = append(r.Problems, Problem{
			PeerUnreachable, "no path reaches a live broker; check the network from " + list, true,
		})
	}
}

func listLinks(links []Link, relayed bool) string {
	var names []string
	for _, l := range links {
		if l.Relayed == relayed {
			names = append(names, l.String())
		}
	}
	if more := len(names) - linksNamed; more > 0 {
		names = append(names[:linksNamed], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}
