package mutant

// The mutants of MQTT.
const (
	MQTTAckBeforeDurable      ID = "mqtt-ack-before-durable"
	MQTTFlightsForgotten      ID = "mqtt-flights-forgotten"
	MQTTOldHolderStays        ID = "mqtt-old-holder-stays"
	MQTTSessionEndsWithBroker ID = "mqtt-session-ends-with-broker"
	MQTTReceivedForgotten     ID = "mqtt-received-forgotten"
	MQTTReleaseForgotten      ID = "mqtt-release-forgotten"
	MQTTRepeatsReversed       ID = "mqtt-repeats-reversed"
	MQTTRetainedCopyLast      ID = "mqtt-retained-copy-last"
	MQTTRetainedBeforeTail    ID = "mqtt-retained-before-tail"
	MQTTDeliveryUnauthorized  ID = "mqtt-delivery-unauthorized"
	MQTTWillDiesWithBroker    ID = "mqtt-will-dies-with-broker"
	MQTTWillDelayIgnored      ID = "mqtt-will-delay-ignored"
	MQTTWillAfterDisconnect   ID = "mqtt-will-after-disconnect"
	MQTTOutboxResealed        ID = "mqtt-outbox-resealed"
	MQTTIdentifierUnlogged    ID = "mqtt-identifier-unlogged"
	MQTTConnectRepeated       ID = "mqtt-connect-repeated"
	MQTTTopicSeemsDeleted     ID = "mqtt-topic-seems-deleted"
	MQTTTimestampRefused      ID = "mqtt-timestamp-refused"
	MQTTQueueUnbounded        ID = "mqtt-queue-unbounded"
	MQTTIndexOverreaches      ID = "mqtt-index-overreaches"
	MQTTEvictedKeyForgotten   ID = "mqtt-evicted-key-forgotten"
	MQTTTailNotTold           ID = "mqtt-tail-not-told"
	MQTTRetainedUncorrected   ID = "mqtt-retained-uncorrected"
	MQTTBodyNotLoaded         ID = "mqtt-body-not-loaded"
	MQTTOfflineMemberIgnored  ID = "mqtt-offline-member-ignored"
	MQTTPublishOvertakes      ID = "mqtt-publish-overtakes"
)

const (
	inMQTT        = "broker/messaging/mqtt"
	inMQTTSession = inMQTT + "/mqttsession"
	inMQTTRouting = inMQTT + "/routing"
)

func mqtt() []Bug {
	return []Bug{
		{MQTTAckBeforeDurable, inMQTT, "rule 29", "PUBACK is sent before the message is durable"},
		{MQTTFlightsForgotten, inMQTT, "rule 73", "a session's cursor passes deliveries that were not acknowledged"},
		{MQTTOldHolderStays, inMQTT, "rule 72", "a connection that has lost its session is neither closed nor fenced"},
		{MQTTSessionEndsWithBroker, inMQTTSession, "rule 72", "a persistent session ends when its broker does"},
		{MQTTRepeatsReversed, inMQTT, "rule 73", "a resumed session repeats its deliveries newest first"},
		{MQTTReceivedForgotten, inMQTT, "rule 74", "a resumed session stores a repeated QoS 2 message again"},
		{MQTTReleaseForgotten, inMQTT, "rule 73", "a resumed session repeats a QoS 2 delivery after its PUBREL"},
		{MQTTIdentifierUnlogged, inMQTT, "rule 73", "a QoS 2 delivery is sent before its packet identifier is durable"},
		{MQTTOutboxResealed, inMQTT, "rule 74", "a new owner appends the outbox's batch under a new producer"},
		{MQTTRetainedCopyLast, inMQTT, "rule 75", "a message is stored before its retained copy"},
		{MQTTDeliveryUnauthorized, inMQTT, "rule 76", "a wildcard subscription gets messages that an ACL denies"},
		{MQTTWillDiesWithBroker, inMQTTSession, "rule 72", "the wills of a broker that is gone are discarded"},
		{MQTTWillDelayIgnored, inMQTTSession, "rule 72", "a delayed will is published although its session was resumed"},
		{MQTTWillAfterDisconnect, inMQTTSession, "rule 72", "a will is published after a DISCONNECT"},
		{MQTTIndexOverreaches, inMQTTRouting, "rule 95", "the index skips a part of the log that it has not seen"},
		{MQTTEvictedKeyForgotten, inMQTTRouting, "rule 95", "a key that the index has evicted counts as absent"},
		{MQTTTailNotTold, inMQTT, "rule 95", "a subscription begins before the tails have its filter"},
		{MQTTRetainedUncorrected, inMQTT, "rule 97", "a subscriber ends with the value that it has read last"},
		{MQTTBodyNotLoaded, inMQTT, "rule 75", "a retained message that is not in memory is skipped"},
		{MQTTOfflineMemberIgnored, inMQTT, "rule 98", "a shared subscription ends although it has an offline member"},
		{MQTTPublishOvertakes, inMQTT, "rule 73", "the packets behind a SUBSCRIBE are executed newest first"},
	}
}

// coveredMQTT need a fault at one moment, or more data than seeds have.
func coveredMQTT() []Guarded {
	return []Guarded{
		{Bug{MQTTConnectRepeated, inMQTT, "rule 72", "a Connect with a will is repeated after an unknown outcome"},
			inMQTT, "TestAConnectWithAWillIsNotRepeated"},
		{Bug{MQTTTopicSeemsDeleted, "broker/internal/forward", "rule 74", "a starting server reports a topic as deleted"},
			inMQTT, "TestAnAppendedBatchIsStoredOnceAcrossARestart"},
		{Bug{MQTTTimestampRefused, "broker/internal/replica", "rule 74", "timestamp limits refuse a confirmed message"},
			inMQTT, "TestTimestampLimitsDropNoMessage"},
		{Bug{MQTTRetainedBeforeTail, inMQTT, "rule 75", "a subscription reads retained messages before it joins the tail"},
			inMQTT, "TestAValueRetainedDuringASubscribeArrives"},
		{Bug{MQTTQueueUnbounded, inMQTT, "rule 73", "a subscriber that takes nothing has its whole backlog in memory"},
			inMQTT, "TestAStalledSubscriberHoldsLittleMemory"},
	}
}
