package mutant

// The mutants of tenants.
const (
	TenantNotConfined     ID = "tenant-not-confined"
	TenantPrefixInMessage ID = "tenant-prefix-in-message"
	TenantLimitRacy       ID = "tenant-limit-racy"
	MQTTTenantsShareHub   ID = "mqtt-tenants-share-hub"
)

func tenants() []Bug {
	return []Bug{
		{TenantNotConfined, "broker", "rule 85", "the authorizer lets a tenant's user describe topics of other namespaces"},
		{TenantPrefixInMessage, "broker", "rule 85", "an error message shows a tenant its stored name"},
		{TenantLimitRacy, "broker", "rule 85", "only brokers check the partition limit, so concurrent topics exceed it"},
		{MQTTTenantsShareHub, "broker/messaging/mqtt",
			"rule 85", "a tenant's MQTT clients use the topics of another tenant"},
	}
}
