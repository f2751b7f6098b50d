package clusterinit

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/internal/brokeralias"
)

// With their default timeouts, some clients wait for minutes for a machine that has disappeared. A short timeout of
// requests also expires during a pause of the object store, while the broker still stores the batch. The producer then
// sends it again, so such a timeout is only ever written together with idempotence.
const (
	idempotenceHelp = "# For producers: a batch that is sent again after a timeout is stored only once.\n"
	idempotence     = idempotenceHelp + "enable.idempotence=true\n"
	timeoutsHelp    = "# These limit the wait for a broker whose machine has disappeared.\n"
	setupTimeout    = "socket.connection.setup.timeout.ms=2000\n"
	socketTimeout   = "socket.timeout.ms=5000\n"
)

const (
	aliasesHelp = "# Each broker appears under several ids. Otherwise only five of its partitions are written at a time.\n"
	aliases     = aliasesHelp + brokeralias.Setting + "\n"
	spinHelp    = "# The time between two PUTs. With less, the threads for those ids spin while they wait.\n"
)

// librdkafkaSizeLines are the beginnings of the lines of librdkafkaSettings.
var librdkafkaSizeLines = []string{
	lingerHelp, "linger.ms=", idempotenceHelp, "enable.idempotence=", timeoutsHelp, "socket.timeout.ms=",
	"socket.connection.setup.timeout.ms=",
}

// producerSizeLines is the same for librdkafkaProducerSettings.
var producerSizeLines = slices.Concat(librdkafkaSizeLines, []string{aliasesHelp, brokeralias.Setting, spinHelp})

// canFailOver reports whether a short timeout is of any use, because another node can take over.
func (c *cluster) canFailOver() bool { return len(c.nodes) > 1 }

// javaRetrySettings names idempotence although it is the default from Kafka 3.0. Java otherwise turns it off without an
// error if another setting, such as acks=1, conflicts with it.
func (c *cluster) javaRetrySettings() string {
	if !c.canFailOver() {
		return idempotence
	}
	return idempotence + timeoutsHelp + "request.timeout.ms=5000\n" + setupTimeout +
		"metadata.recovery.rebootstrap.trigger.ms=5000\n"
}

// librdkafkaProducerSettings asks for aliases only on the object WAL. A volume acknowledges so soon that they would
// gain little for their connections.
func (c *cluster) librdkafkaProducerSettings() string {
	text := idempotence
	if c.WAL == WALObject {
		text += aliases + spinHelp + fmt.Sprintf("linger.ms=%d\n", brokeralias.Linger(c.putsPerSecond()).Milliseconds())
	}
	if c.canFailOver() {
		text += timeoutsHelp + setupTimeout + socketTimeout
	}
	return text
}

// librdkafkaSettings is for the file without aliases, which a producer may be given too. With idempotence that writes
// only five partitions of a broker for each PUT, so at a low budget its records could wait for minutes.
func (c *cluster) librdkafkaSettings() string {
	puts := c.putsPerSecond()
	idempotent := puts == 0 || puts >= defaultBudget
	text := c.lingerSetting()
	if idempotent {
		text += idempotence
	}
	if c.canFailOver() {
		text += timeoutsHelp + setupTimeout
	}
	if c.canFailOver() && idempotent {
		text += socketTimeout
	}
	return text
}
