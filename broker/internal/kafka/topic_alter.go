package kafka

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

// configResource names a topic, a broker or another holder of settings in a request.
type configResource struct {
	kind kmsg.ConfigResourceType
	name string
}

// alteration is one resource of an AlterConfigs or IncrementalAlterConfigs request, and its outcome.
type alteration struct {
	configResource
	changes []topicconfig.Change
	by      *access.Client
	replace bool // the changes start from the defaults

	code    Code
	message *string
}

func (a *alteration) fail(code Code, message string) { a.code, a.message = code, &message }

func (a *alteration) add(op topicconfig.Operation, name string, value *string) {
	switch {
	case op < topicconfig.Set || op > topicconfig.Subtract:
		a.fail(codeInvalidRequest, fmt.Sprintf("unknown operation %d for setting %.100q", op, name))
	case op == topicconfig.Delete:
		a.changes = append(a.changes, topicconfig.Change{Op: op, Name: name})
	case value == nil:
		a.fail(codeInvalidRequest, fmt.Sprintf("setting %.100q has a null value", name))
	default:
		a.changes = append(a.changes, topicconfig.Change{Op: op, Name: name, Value: *value})
	}
}

// alterConfigs carries out the alterations concurrently and records the outcome in each.
func alterConfigs(s *Server, sc *host.Scope, list []alteration, validateOnly bool) {
	sc, cancel := s.within(sc, 0)
	defer cancel()
	stale := s.Topics.CatchUp(sc) != nil
	count := occurrences(list, func(a *alteration) configResource { return a.configResource })
	var valid []*alteration
	for i := range list {
		a := &list[i]
		distinct := once(slices.Clone(a.changes), func(c *topicconfig.Change) string { return c.Name })
		nameErr, groupErr := admin.CheckTopicName(a.name), admin.CheckGroupID(a.name)
		switch {
		case a.code != codeNone:
		case count[a.configResource] > 1:
			a.fail(codeInvalidRequest, "the request names this resource more than once")
		case len(distinct) < len(a.changes):
			a.fail(codeInvalidRequest, "the request names a setting more than once")
		case a.kind == resourceBroker:
			a.alterBroker(sc, stale, validateOnly)
		case a.kind != resourceTopic && a.kind != resourceGroup && a.kind != tenant.ResourceType:
			a.fail(codeInvalidRequest, "only topic, group and broker settings can be altered")
		case a.kind == resourceGroup && groupErr != nil:
			a.fail(describeError(groupErr))
		case a.kind == resourceTopic && nameErr != nil:
			a.fail(codeInvalidTopic, nameErr.Error())
		case stale:
			a.fail(codeRequestTimedOut, "the controllers did not respond; nothing was changed")
		default:
			a.fail(codeRequestTimedOut, "the request timed out; nothing was changed") // stays if Each never gets to it
			valid = append(valid, a)
		}
	}
	_ = s.sup.Each(sc, len(valid), func(sc *host.Scope, i int) error { // each records its own failure
		a := valid[i]
		a.code, a.message = codeNone, nil
		if err := a.apply(s, sc, validateOnly); err != nil {
			a.fail(describeError(err))
		}
		return nil
	})
}

func (a *alteration) apply(s *Server, sc *host.Scope, validateOnly bool) error {
	if a.kind == tenant.ResourceType {
		return a.alterTenant(s, sc, validateOnly)
	}
	if a.kind == resourceGroup {
		return a.by.Admin().AlterGroupConfig(sc, admin.GroupConfigChange{
			Group: a.name, Changes: a.changes, Replace: a.replace,
		}, validateOnly)
	}
	change := admin.ConfigChange{Topic: a.name, Changes: a.changes, Replace: a.replace}
	return a.by.Admin().AlterConfig(sc, change, validateOnly)
}
