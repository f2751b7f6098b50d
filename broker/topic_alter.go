package broker

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/topicconfig"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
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
func alterConfigs(b *Broker, sc *host.Scope, list []alteration, validateOnly bool) {
	sc, cancel := b.within(sc, 0)
	defer cancel()
	stale := b.catchUp(sc) != nil
	count := map[configResource]int{}
	for i := range list {
		count[list[i].configResource]++
	}
	var valid []*alteration
	for i := range list {
		a := &list[i]
		distinct := once(slices.Clone(a.changes), func(c *topicconfig.Change) string { return c.Name })
		switch nameErr := checkTopicName(a.name); {
		case a.code != codeNone:
		case count[a.configResource] > 1:
			a.fail(codeInvalidRequest, "the request names this resource more than once")
		case len(distinct) < len(a.changes):
			a.fail(codeInvalidRequest, "the request names a setting more than once")
		case a.kind == resourceBroker && a.onlyDeletes():
			// There is nothing to delete. Kafka's reassignment tool clears broker throttles this way.
		case a.kind != resourceTopic:
			a.fail(codeInvalidRequest, "only topic settings can be altered; for broker settings see weir server --help")
		case nameErr != nil:
			a.fail(codeInvalidTopic, nameErr.Error())
		case stale:
			a.fail(codeRequestTimedOut, "the controllers did not respond; nothing was changed")
		case !hasStorageLevel(b.meta):
			a.fail(codeUnsupportedVersion, needsUpgrade("altering topic settings"))
		default:
			valid = append(valid, a)
		}
	}
	_ = b.each(sc, len(valid), func(sc *host.Scope, i int) error { // each records its own failure
		valid[i].commit(b, sc, validateOnly)
		return nil
	})
}

func (a *alteration) onlyDeletes() bool {
	return !slices.ContainsFunc(a.changes, func(c topicconfig.Change) bool { return c.Op != topicconfig.Delete })
}

// commit applies the changes to the topic's current settings, and starts over if another request changes them first.
func (a *alteration) commit(b *Broker, sc *host.Scope, validateOnly bool) {
	for {
		t, next := a.prepare(b.meta)
		if a.code != codeNone || validateOnly {
			return
		}
		cmd := &metadatapb.AlterTopicConfig{Id: t.ID[:], Version: t.ConfigVersion}
		for _, c := range next {
			cmd.Configs = append(cmd.Configs, &metadatapb.Config{Key: c.Key, Value: c.Value})
		}
		res, err := b.meta.Propose(sc, metadata.NewCommand(cmd))
		switch {
		case err != nil || b.awaitApplied(sc, res.GetIndex()) != nil:
			a.fail(codeRequestTimedOut, "the controllers did not respond in time; the settings may have changed")
		case res.GetRefusal() == metadatapb.Refusal_REFUSAL_CONFIG_VERSION:
			continue
		case res.GetRefusal() != metadatapb.Refusal_REFUSAL_NONE:
			a.fail(refusalCode(res.GetRefusal()), res.GetDetail())
		default:
			b.h.Log().Info("topic settings changed", "topic", a.name, "settings", fmt.Sprintf("%.200v", next))
			warnIfCompact(b.h, a.name, next)
		}
		return
	}
}

// prepare returns the topic and its settings after the changes, or records why they are invalid.
func (a *alteration) prepare(meta metadata.Service) (t metadata.Topic, next topicconfig.Overrides) {
	found := false
	meta.Read(func(s *metadata.State) { t, found = s.TopicByName(a.name) })
	if !a.replace {
		next = topicOverrides(a.name, t.Configs)
	}
	next, err := next.Apply(a.changes)
	switch policy, set := next.Get(topicconfig.CleanupPolicy); {
	case err != nil:
		a.fail(codeInvalidConfig, err.Error())
	case !found || t.Deleting:
		a.fail(codeUnknownTopicOrPartition, fmt.Sprintf("topic %s does not exist", a.name))
	case a.name == offsetsTopic && set && policy != offsetsPolicy:
		a.fail(codeInvalidConfig, "the cleanup.policy of "+offsetsTopic+" is always "+offsetsPolicy)
	}
	return t, next
}
