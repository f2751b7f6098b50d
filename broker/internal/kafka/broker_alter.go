package kafka

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/broker/internal/brokerconfig"
	"github.com/weirmq/weir/broker/internal/topicconfig"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/config/clustersettings"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
)

// alterBroker carries out an alteration of a broker resource, and records its outcome. stale means that this broker
// could not catch up with the controllers. As in Kafka, an invalid setting is INVALID_REQUEST.
func (a *alteration) alterBroker(s *Server, sc *host.Scope, stale, validateOnly bool) {
	var level metadata.Level
	s.Member.Meta.Read(func(state *metadata.State) { level = state.Level() })
	switch {
	case a.name != "":
		a.refuseSingleBroker()
	case stale:
		a.fail(codeRequestTimedOut, "the controllers did not respond; nothing was changed")
	case level >= metadata.LevelRecovery:
		a.alterDefaults(s, sc, validateOnly)
	case !a.onlyDeletes():
		a.fail(codeUnsupportedVersion, fmt.Sprintf("broker settings need feature level %d; upgrade every node and run "+
			"weir cluster upgrade, or restart the brokers with the setting's flag", metadata.LevelRecovery))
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
	case a.onlyDeletes():
	case throttles:
		a.fail(codeInvalidRequest, "weir moves partitions without copying them, so it has no replication throttles; "+
			"leave out the throttle")
	default:
		a.fail(codeInvalidRequest, fmt.Sprintf("broker %d cannot have settings of its own; alter the default of all "+
			"brokers instead, with an empty resource name (kafka-configs --entity-default)", id))
	}
}

func (a *alteration) alterDefaults(s *Server, sc *host.Scope, validateOnly bool) {
	var next clustersettings.Dynamic
	var invalid error
	static := &s.Topics.Settings().Static
	err := s.Admin.AlterEntities(sc, func(table *metadata.Entities) ([]*metadatapb.Entity, error) {
		var current clustersettings.Dynamic
		if !a.replace {
			current = clustersettings.LoadDynamic(table)
		}
		next, invalid = brokerconfig.Apply(current, static, a.changes)
		if invalid != nil || validateOnly {
			return nil, invalid
		}
		return []*metadatapb.Entity{next.Entity()}, nil
	})
	switch {
	case errors.Is(invalid, topicconfig.ErrNotList):
		a.fail(codeInvalidConfig, invalid.Error())
	case invalid != nil:
		a.fail(codeInvalidRequest, invalid.Error())
	case err != nil:
		a.fail(describeError(err))
	case !validateOnly:
		s.h.Log().Info("broker settings changed", "settings", fmt.Sprintf("%.200v", next))
	}
}

func (a *alteration) onlyDeletes() bool {
	return !slices.ContainsFunc(a.changes, func(c topicconfig.Change) bool { return c.Op != topicconfig.Delete })
}
