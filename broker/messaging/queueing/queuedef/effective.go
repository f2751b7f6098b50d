package queuedef

import (
	"cmp"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/policy"
)

// Overlay is the replica.QueueOverlay of a queue that can have policies.
type Overlay struct {
	*policy.Queue
	// Scheduled is the Effective.Changes for which visits were scheduled. Only the tenant's policy task uses it.
	Scheduled uint64
}

// OverlayOf returns nil for a topic that cannot have policies.
func OverlayOf(t *replica.Topic) *Overlay {
	overlay, _ := t.QueueOverlay().(*Overlay)
	return overlay
}

// DeclaredOf returns the queue settings of a topic without its policies. Use it for what no policy changes, such as the
// name, and in every loop over the topics of all tenants.
func DeclaredOf(t *replica.Topic) *topicconfig.Queue { return cmp.Or(t.Config().Queue, PlainQueue) }

// EffectiveOf returns the current policies of a topic, and its queue settings under them. Just after a change it may
// have to match the tenant's patterns, so the caller must hold no lock that other tenants need.
func EffectiveOf(t *replica.Topic) policy.Effective {
	if overlay := OverlayOf(t); overlay != nil {
		return overlay.Resolve()
	}
	return policy.Effective{Settings: DeclaredOf(t)}
}

// QueueOf returns the settings of EffectiveOf.
func QueueOf(t *replica.Topic) *topicconfig.Queue { return EffectiveOf(t).Settings }

// AwaitsPolicies reports whether EffectiveOf would have to match patterns.
func AwaitsPolicies(t *replica.Topic) bool {
	overlay := OverlayOf(t)
	return overlay != nil && overlay.Stale()
}

// PoliciesOf returns the current policies of a partition's queue, at the cost of EffectiveOf.
func PoliciesOf(p *replica.Partition) policy.Selection {
	if overlay, ok := p.QueueOverlay().(*Overlay); ok {
		return overlay.Resolve().Policies
	}
	return policy.Selection{}
}

// DescribeTopic is InfoOf for a topic as this broker knows it.
func DescribeTopic(t *replica.Topic) Info {
	info := InfoOf(t.Name, t.ID, DeclaredOf(t))
	info.Policies = EffectiveOf(t).Policies
	return info
}

// DescribeWithoutMatching is DescribeTopic with the policies that were last derived, which may be outdated.
func DescribeWithoutMatching(t *replica.Topic) Info {
	info := InfoOf(t.Name, t.ID, DeclaredOf(t))
	if overlay := OverlayOf(t); overlay != nil {
		info.Policies = overlay.LastPolicies()
	}
	return info
}
