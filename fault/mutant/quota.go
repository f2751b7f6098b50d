package mutant

// The mutants of quotas that connections share.
const (
	NewConnectionNotHeld    ID = "new-connection-not-held"
	FetchQuotaPerConnection ID = "fetch-quota-per-connection"
)

func sharedQuotas() []Bug {
	return []Bug{
		{NewConnectionNotHeld, "broker", "KIP-13", "a connection's first request is served although its quota is overdrawn"},
		{FetchQuotaPerConnection, "broker", "KIP-13", "a fetch over its quota gets records unless its connection is muted"},
	}
}
