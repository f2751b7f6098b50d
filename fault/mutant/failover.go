package mutant

// The mutants of name resolution, zones and forgotten brokers.
const (
	DNSNoFallback        ID = "dns-no-fallback"
	DNSNeverRefreshed    ID = "dns-never-refreshed"
	RecovererOutOfZone   ID = "recoverer-out-of-zone"
	ForgottenNotFenced   ID = "forgotten-not-fenced"
	DeadBrokerKept       ID = "dead-broker-kept"
	ObjectWALStaysInZone ID = "object-wal-stays-in-zone"
)

func failover() []Bug {
	return []Bug{
		{DNSNoFallback, "internal/dnscache", "outages.md", "a dial waits for DNS although the name has resolved before"},
		{DNSNeverRefreshed, "internal/dnscache", "outages.md", "a name keeps its first address"},
		{ObjectWALStaysInZone, "controller/custody", "zones.md", "only brokers of its own zone may recover an object WAL"},
		{ForgottenNotFenced, "controller/metadata", "rule 62", "the epochs of a forgotten broker do not count as fenced"},
		{DeadBrokerKept, "controller/elastic/forget", "rule 62", "a recovered broker is never forgotten"},
	}
}
