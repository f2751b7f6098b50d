package mutant

// The mutants of users, ACLs and quotas.
const (
	OldPasswordCached    ID = "old-password-cached"
	EntityConflictMissed ID = "entity-conflict-missed"
	EntitiesNotRestored  ID = "entities-not-restored"
	PrefixOffByOne       ID = "prefix-off-by-one"
	ACLIndexStale        ID = "acl-index-stale"
	TopicIDNotAuthorized ID = "topic-id-not-authorized"
	DeniedTopicHandled   ID = "denied-topic-handled"
	QuotaNotShared       ID = "quota-not-shared"
	QuotaPrecedence      ID = "quota-precedence"
	ThrottleNotEnforced  ID = "throttle-not-enforced"
	PipelinedFetchServed ID = "pipelined-fetch-served"
	ThrottleNotLifted    ID = "throttle-not-lifted"
)

func access() []Bug {
	return []Bug{
		{OldPasswordCached, "broker", "SASL", "PLAIN accepts a password that matched an earlier credential"},
		{EntityConflictMissed, "controller/metadata", "KIP-554",
			"of two concurrent changes to a user or quota, one undoes the other"},
		{EntitiesNotRestored, "controller/metadata", "KIP-546", "a metadata snapshot omits the last quota entity"},
		{PrefixOffByOne, "broker", "KIP-290", "a prefixed ACL does not match the name that equals its prefix"},
		{ACLIndexStale, "broker", "KIP-801", "a broker keeps enforcing ACLs that were deleted"},
		{TopicIDNotAuthorized, "broker", "KIP-516", "a request that names a topic by its id is not authorized"},
		{DeniedTopicHandled, "broker", "KIP-11", "an offset commit is denied for a topic, but stored"},
		{QuotaNotShared, "broker", "KIP-55", "each client id of a user gets the user's whole quota"},
		{QuotaPrecedence, "broker", "KIP-55", "a default client id's quota wins over that of the named one"},
		{ThrottleNotEnforced, "broker", "KIP-219", "a throttled connection is not muted"},
		{PipelinedFetchServed, "broker", "KIP-219", "a fetch that is pipelined behind a throttled one gets records"},
		{ThrottleNotLifted, "broker", "KIP-219", "a connection stays muted after its quota has changed"},
	}
}
