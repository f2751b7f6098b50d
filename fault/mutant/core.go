package mutant

import "slices"

// The mutants that need the storms, calm periods or accepted losses of core seeds.
const (
	FormerLeaderServes   ID = "former-leader-serves"
	MetadataReadStale    ID = "metadata-read-stale"
	HintRepeated         ID = "hint-repeated"
	LossReusesOffsets    ID = "loss-reuses-offsets"
	ParkedForgotten      ID = "parked-forgotten"
	LateResponseWithheld ID = "late-response-withheld"
	PollNotWoken         ID = "poll-not-woken"
	UnknownWhileBehind   ID = "unknown-while-behind"
	MarkerWakesNoPoll    ID = "marker-wakes-no-poll"
	ReadsTrustLease      ID = "reads-trust-lease"
	ReadLeaseNotWaited   ID = "read-lease-not-waited"
	VolumeFencedEarly    ID = "volume-fenced-early"
	IsolatedLeaderFences ID = "isolated-leader-fences"
)

func core() []Bug {
	return []Bug{
		{FormerLeaderServes, "broker", "rule 28", "the old leader of a move serves fetches until it hears that it is over"},
		{MetadataReadStale, "controller/remote", "rule 28", "a linearizable read does not wait for the broker's copy"},
		{HintRepeated, "broker", "rule 118", "connections that are younger than a failover get its hints too"},
		{LossReusesOffsets, "broker/node", "rule 39", "after an accepted loss a partition continues inside the lost offsets"},
		{ParkedForgotten, "broker", "service", "at the end of a move only the first parked append is answered"},
		{LateResponseWithheld, "broker", "service", "a Produce request that has taken over 1.5 s is never answered"},
		{PollNotWoken, "broker", "service", "a fetch that waits for records returns only when its time is up"},
		{UnknownWhileBehind, "broker", "rule 28", "a broker calls a topic unknown without catching up"},
		{MarkerWakesNoPoll, "broker", "service", "the end of a transaction wakes no fetch at the last stable offset"},
		{ReadsTrustLease, "broker", "rule 120", "a broker on an object WAL answers fetches for its whole lease"},
		{ReadLeaseNotWaited, "controller/lease", "rule 120", "a broker whose port refuses is fenced in its read lease"},
		{VolumeFencedEarly, "controller", "rule 120", "a refusal shortens the lease of a broker with a volume WAL too"},
		{IsolatedLeaderFences, "controller", "rule 120", "a leader that is cut off fences the brokers that it cannot dial"},
	}
}

// InCore tells whether core seeds are meant to find the bug.
func (b Bug) InCore() bool {
	return slices.ContainsFunc(core(), func(x Bug) bool { return x.ID == b.ID })
}
