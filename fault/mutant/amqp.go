package mutant

// The mutants of AMQP.
const (
	AMQPConfirmsFirstCopy   ID = "amqp-confirms-first-copy"
	AMQPCloseAccepts        ID = "amqp-close-accepts"
	AMQPMultipleTakesAll    ID = "amqp-multiple-takes-all"
	AMQPOrphanKept          ID = "amqp-orphan-kept"
	AMQPBindingsStale       ID = "amqp-bindings-stale"
	AMQPCommitEarly         ID = "amqp-commit-early"
	AMQPDeadLettersDeleted  ID = "amqp-dead-letters-deleted"
	AMQPSyncSkipped         ID = "amqp-sync-skipped"
	AMQPReplyEarly          ID = "amqp-reply-early"
	AMQPLeaseNotRenewed     ID = "amqp-lease-not-renewed"
	AMQPConsumersForgotten  ID = "amqp-consumers-forgotten"
	AMQPRefusesHalf         ID = "amqp-refuses-half"
	AMQPRedeliveryUnflagged ID = "amqp-redelivery-unflagged"
	AMQPUsersShareMemory    ID = "amqp-users-share-memory"
	AMQPDelayedEarly        ID = "amqp-delayed-early"
	AMQPHostIgnored         ID = "amqp-host-ignored"
	AMQPTimeoutAccepts      ID = "amqp-timeout-accepts"
	AMQPTimeoutEarly        ID = "amqp-timeout-early"
	AMQPAlternateAlways     ID = "amqp-alternate-always"
	AMQPCopyKeyDropped      ID = "amqp-copy-key-dropped"
	AMQPDelayedRetryLost    ID = "amqp-delayed-retry-lost"
	AMQPDelayedLost         ID = "amqp-delayed-lost"
	AMQPParkedFullDropped   ID = "amqp-parked-full-dropped"
	AMQPParkedUnrouted      ID = "amqp-parked-unrouted"
	AMQPParkedCopiedAgain   ID = "amqp-parked-copied-again"
	AMQPChannelOvertaken    ID = "amqp-channel-overtaken"
	AMQPSecondHopUnchecked  ID = "amqp-second-hop-unchecked"
	AMQPRouteUnchecked      ID = "amqp-route-unchecked"
	AMQPCloseEarly          ID = "amqp-close-early"
	AMQPLateFailureIgnored  ID = "amqp-late-failure-ignored"

	AMQPPoliciesInSteps      ID = "amqp-policies-in-steps"
	AMQPPolicyLingers        ID = "amqp-policy-lingers"
	AMQPPolicySkipsExisting  ID = "amqp-policy-skips-existing"
	AMQPPolicySkipsNew       ID = "amqp-policy-skips-new"
	AMQPPolicyCrossesHosts   ID = "amqp-policy-crosses-hosts"
	AMQPPolicyConfirmedEarly ID = "amqp-policy-confirmed-early"
)

const (
	inAMQP   = "broker/messaging/amqp"
	inPolicy = "broker/messaging/policy"
)

func amqp() []Bug {
	return []Bug{
		{AMQPConfirmsFirstCopy, inExchange, "rule 82", "a message is confirmed when its first copy is durable"},
		{AMQPCloseAccepts, inAMQP, "rule 87", "a channel that closes accepts its unacknowledged messages"},
		{AMQPMultipleTakesAll, inAMQP, "rule 87", "a multiple acknowledgement also takes the later deliveries"},
		{AMQPCommitEarly, inAMQP, "rule 87", "a commit is answered before its messages are durable"},
		{AMQPChannelOvertaken, inAMQP, "rule 87", "the message of a closed channel is overtaken by that of the next"},
		{AMQPCloseEarly, inAMQP, "rule 87", "a connection closes cleanly before its closed channels' messages are durable"},
		{AMQPOrphanKept, inQueueing + "/cluster", "rule 88", "an exclusive queue outlives its owner's broker"},
		{AMQPSecondHopUnchecked, inExchange, "rule 79", "a dead letter reaches a denied queue through a second queue"},
		{AMQPRouteUnchecked, inExchange, "rule 79", "a dead letter reaches a queue that its user has since been denied"},
		{AMQPBindingsStale, inExchange, "rule 82", "a broker routes by the bindings that it saw first"},
		{AMQPAlternateAlways, inExchange, "rule 82", "an alternate exchange also gets the messages that match a binding"},
		{AMQPCopyKeyDropped, inExchange, "rule 82", "the default exchange ignores CC and BCC"},
		{AMQPDelayedLost, inExchange, "rule 82", "a delayed message forgets its exchange"},
		{AMQPDelayedRetryLost, inExchange, "rule 82", "a due copy that its queue has not taken loses its address"},
		{AMQPDelayedEarly, inExchange, "rule 82", "an exchange delays a message by a quarter of its x-delay"},
		{AMQPHostIgnored, inExchange, "rule 82", "a delayed message is routed in the default virtual host"},
		{AMQPParkedFullDropped, inLeader, "rule 79", "a full queue drops a dead letter that must arrive at least once"},
		{AMQPParkedUnrouted, inLeader, "rule 79", "a dead letter that must arrive at least once is dropped unrouted"},
		{AMQPPolicyLingers, inPolicy, "rule 104", "a queue keeps the settings of a policy that was deleted"},
		{AMQPPolicySkipsExisting, inPolicy, "rule 79", "a new policy passes the existing queues by"},
		{AMQPPolicySkipsNew, inPolicy, "rule 104", "a new or reopened queue serves before its policies apply"},
		{AMQPPolicyCrossesHosts, inPolicy, "rule 104", "a queue gets the policies of another virtual host"},
		{AMQPTimeoutAccepts, inAMQP, "rule 87", "a consumer that times out has its messages accepted"},
		{AMQPTimeoutEarly, inAMQP, "rule 87", "a consumer times out at the first check"},
		{AMQPRefusesHalf, inAMQP, "rule 87", "half of all publishes are refused although nothing has failed"},
		{AMQPRedeliveryUnflagged, inAMQP, "rule 87", "the messages of a closed channel come back as new"},
		{AMQPUsersShareMemory, inAMQP, "rule 85", "a light user is refused for the memory that a greedy one holds"},
	}
}

func coveredAMQP() []Guarded {
	return []Guarded{
		{Bug{AMQPSyncSkipped, inAMQP, "rule 82", "a broker routes without catching up with the controllers"},
			"broker/messaging/amqp", "TestAnAMQPMessageFindsABindingThatItsBrokerHasMissed"},
		{Bug{AMQPParkedCopiedAgain, inLeader, "rule 79", "each retry of a dead letter gives every queue another copy"},
			"broker/messaging/amqp", "TestDeadLettersWaitForAFullTargetAndReachTheOthersOnce"},
		{Bug{AMQPPolicyConfirmedEarly, inQueueing, "rule 104", "a policy's change is confirmed before the leaders know it"},
			"broker/messaging/amqp", "TestAPolicyChangeWaitsForALeaderThatHasMissedIt"},
		{Bug{AMQPPoliciesInSteps, inQueueing + "/bus", "rule 104", "a large import stores its operator policies last"},
			"broker/messaging/amqp", "TestAnImportedLimitDropsNothingThatAnotherImportedPolicySaves"},
		{Bug{AMQPReplyEarly, inAMQP, "rule 87", "a reply does not wait for earlier acknowledgements"},
			"broker/messaging/amqp", "TestAnAMQPReplyWaitsForEarlierAcknowledgements"},
		{Bug{AMQPLateFailureIgnored, inAMQP, "rule 87", "a write fails after its channel has closed, and nobody is told"},
			"broker/messaging/amqp", "TestAWriteThatFailsAfterItsChannelHasClosedEndsTheConnection"},
		{Bug{AMQPLeaseNotRenewed, inConsumer, "rule 87", "the lease of an unacknowledged message runs out"},
			"broker/messaging/queueing", "TestRenewedLeasesOutliveTheirLeader"},
		{Bug{AMQPDeadLettersDeleted, inQueueing, "rule 88", "a temporary queue is deleted with its dead letters"},
			"broker/messaging/amqp", "TestATemporaryQueueOutlastsItsDeadLetters"},
		{Bug{AMQPConsumersForgotten, inLeader, "rule 88", "a new leader does not wait for the consumers to renew"},
			"broker/messaging/queueing", "TestATemporaryQueueEndsWithItsLastConsumerOnAnyLeader"},
	}
}
