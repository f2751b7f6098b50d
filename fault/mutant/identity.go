package mutant

// The mutants of a node's identity.
const (
	WipedFounderForms ID = "wiped-founder-forms"
	CopyAccepted      ID = "copy-accepted"
	WritesUnreported  ID = "writes-unreported"
)

func identity() []Bug {
	const rule = "rule 57"
	return []Bug{
		{WipedFounderForms, "broker/node", rule, "a wiped node forms a cluster although the bucket lists it in another"},
		{CopyAccepted, "broker/node", rule, "a copy of a running server's data directory is started"},
		{WritesUnreported, "broker", rule, "the bucket does not learn that an idle WAL was written again"},
	}
}
