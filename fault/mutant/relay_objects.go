package mutant

// The mutants of zone routing that ordinary cluster seeds detect.
const (
	TunnelReorders      ID = "tunnel-reorders"
	RelayUnchecked      ID = "relay-unchecked"
	RelayNotResent      ID = "relay-not-resent"
	RelayNeverDeleted   ID = "relay-never-deleted"
	RelayHoldsLogins    ID = "relay-holds-logins"
	FetchesSentDirectly ID = "fetches-sent-directly"
)

func relayObjects() []Bug {
	const tunnel = "broker/internal/zoneroute/tunnel"
	return []Bug{
		{TunnelReorders, tunnel, "rule 99", "a tunnel delivers frames in the order in which they arrive"},
		{RelayUnchecked, tunnel, "rule 102", "the checksum of a relay object is not compared"},
		{RelayNotResent, tunnel, "rule 102", "the frames of a failed relay object are dropped"},
		{RelayNeverDeleted, tunnel, "rule 102", "neither its broker nor the collector deletes a relay object"},
		{RelayHoldsLogins, tunnel, "rule 103", "the frames before a login go through the store"},
		{FetchesSentDirectly, "broker/internal/kafka", "rule 102", "fetched records bypass the relay objects"},
	}
}
