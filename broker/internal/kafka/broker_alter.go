package kafka

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/internal/host"
)

// alterBroker carries out an alteration of a broker resource, and records its outcome. stale means that this broker
// could not catch up with the controllers.
func (a *alteration) alterBroker(sc *host.Scope, stale, validateOnly bool) {
	switch {
	case a.name != "":
		a.refuseSingleBroker()
	case stale:
		a.fail(codeRequestTimedOut, "the controllers did not respond; nothing was changed")
	default:
		if err := a.by.Admin().AlterBrokerConfig(sc, a.brokerChange(), validateOnly); err != nil {
			a.fail(describeError(err))
		}
	}
}

// refuseSingleBroker admits only deletions, which have nothing to do: partitions and groups move between brokers, so
// no broker has settings of its own. Kafka's reassignment tool clears throttles that way.
func (a *alteration) refuseSingleBroker() {
	id, err := strconv.ParseInt(a.name, 10, 32)
	throttles := slices.ContainsFunc(a.changes, func(c topicconfig.Change) bool {
		return strings.HasSuffix(c.Name, ".throttled.rate")
	})
	switch {
	case err != nil:
		a.fail(codeInvalidRequest, fmt.Sprintf("%.100q is no broker id; the cluster-wide defaults have an empty name "+
			"(kafka-configs --entity-default)", a.name))
	case a.brokerChange().OnlyDeletes():
	case throttles:
		a.fail(codeInvalidRequest, "weir moves partitions without copying them, so it has no replication throttles; "+
			"leave out the throttle")
	default:
		a.fail(codeInvalidRequest, fmt.Sprintf("broker %d cannot have settings of its own; alter the default of all "+
			"brokers instead, with an empty resource name (kafka-configs --entity-default)", id))
	}
}

func (a *alteration) brokerChange() admin.BrokerConfigChange {
	return admin.BrokerConfigChange{Changes: a.changes, Replace: a.replace}
}
