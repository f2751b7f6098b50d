package mutant

// The mutants of tunnels that unit tests detect.
const (
	TunnelOutlivesSilence ID = "tunnel-outlives-silence"
	OldRouteServed        ID = "old-route-served"
	RelayBeforeLogin      ID = "relay-before-login"
	CreditUnbounded       ID = "credit-unbounded"
)

// coveredTunnels are hidden from clients by a second safeguard, or need more bytes than seeds send.
func coveredTunnels() []Guarded {
	const in = "broker/internal/zoneroute/tunnel"
	return []Guarded{
		{Bug{TunnelOutlivesSilence, in, "rule 100", "a link delivers after a long pause"},
			in, "TestASilentLinkDeliversNothing"},
		{Bug{OldRouteServed, in, "rule 101", "a target serves an old route beside the new one"},
			in, "TestANewerRouteFencesTheOlder"},
		{Bug{RelayBeforeLogin, in, "rule 103", "a client's bytes enter the store before its login"},
			in, "TestNothingEntersTheStoreBeforeLogin"},
		{Bug{CreditUnbounded, in, "rule 103", "a tunnel gets credit whatever the free memory"},
			in, "TestStalledReadersStayWithinTheMemory"},
	}
}
