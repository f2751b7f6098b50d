package probe

// The probes of broker aliases.
var (
	BrokerAliasesListed = define("broker.a client was given aliases")
	BrokerAliasHinted   = define("broker.a leader hint named an alias")
)
