package messaging

import (
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/sim/messaging/queueclient"
	"github.com/weirmq/weir/sim/workload"
)

func init() {
	workload.Register(workload.Messaging{
		Queues:         queueFeature(),
		MQTT:           mqttFeature(),
		AMQP:           amqpFeature(),
		Interop:        interopFeature(),
		Model:          modelFeature(),
		RetainedExpiry: retainedExpiryFeature(),

		Windows:      windowGroups(),
		ClientMemory: queueclient.ClientMemory,
		DelayTopics:  []string{queueclient.Delayed, queueclient.DelayTopic},

		Configure:          configure,
		Sites:              func(s *workload.Settings) []string { return append(queueSites(s), mqttSites(s)...) },
		AddInterruptions:   addInterruptions,
		IsTransient:        queueclient.IsExclusive,
		IsCreatedByRestore: isCreatedForWills,
	})
}

// windowGroups gives the most aims to the windows that the fewest runs reach.
func windowGroups() []workload.WindowGroup {
	queueUsers := slices.Concat(queueRoles, amqpRoles, interopRoles, modelRoles)
	return []workload.WindowGroup{
		{Windows: []window.ID{window.QueueDecided, window.QueueMoveDue},
			Roles: slices.Concat(queueRoles, modelRoles), Aims: 3},
		{Windows: []window.ID{window.MQTTDecided, window.MQTTDurable, window.MQTTForwarded}, Roles: mqttRoles, Aims: 4},

		// Only focused seeds aim at the rest.
		{Windows: []window.ID{window.MQTTPrepared, window.MQTTSaved, window.MQTTSubscribed, window.MQTTSealed},
			Roles: mqttRoles},
		{Windows: []window.ID{window.AMQPRouted, window.AMQPLeased, window.AMQPCommitting, window.QueueSettling,
			window.QueueDecided, window.QueueMoveDue}, Roles: slices.Concat(amqpRoles, modelRoles)},
		{Windows: []window.ID{window.ShareDecided, window.ShareDurable, window.ShareStored}, Roles: queueUsers},
		{Windows: []window.ID{window.ForwardSequenced, window.ForwardAppended},
			Roles: slices.Concat(queueUsers, mqttRoles)},
	}
}

func pick[T any](rng *rand.Rand, values ...T) T { return values[rng.IntN(len(values))] }

// machineOf returns the machine of an address.
func machineOf(addr string) string {
	machine, _, _ := strings.Cut(addr, ":")
	return machine
}

func setting(name, value string) kmsg.CreateTopicsRequestTopicConfig {
	return kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value}
}
