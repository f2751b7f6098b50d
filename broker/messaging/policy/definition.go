package policy

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
)

// Definition is the keys of a policy with their values.
type Definition map[string]json.RawMessage

// Settings are the keys of a Definition that have an effect. One that is absent is nil or "". Times are milliseconds.
type Settings struct {
	AlternateExchange  string  `json:"alternate-exchange,omitempty"`
	DeadLetterExchange *string `json:"dead-letter-exchange,omitempty"`
	DeadLetterKey      *string `json:"dead-letter-routing-key,omitempty"`
	DeadLetterStrategy string  `json:"dead-letter-strategy,omitempty"`
	Overflow           string  `json:"overflow,omitempty"`
	MessageTTL         *int64  `json:"message-ttl,omitempty"`
	Expires            *int64  `json:"expires,omitempty"`
	MaxLength          *int64  `json:"max-length,omitempty"`
	MaxLengthBytes     *int64  `json:"max-length-bytes,omitempty"`
	DeliveryLimit      *int64  `json:"delivery-limit,omitempty"` // a negative one is none
	ConsumerTimeout    *int64  `json:"consumer-timeout,omitempty"`
}

// key describes a key of a Definition.
type key struct {
	// check returns what is wrong with a value. It is nil for a harmless key, which has no effect in weir.
	check func(json.RawMessage) error
	// excludes has the types of queues that lack the key in RabbitMQ. The whole policy then passes them by.
	excludes    Target
	forOperator bool // an operator policy may have it too
}

var keys = map[string]key{
	"alternate-exchange":      {check: nameFrom(1)},
	"dead-letter-exchange":    {check: nameFrom(0)},
	"dead-letter-routing-key": {check: nameFrom(0)},
	"dead-letter-strategy":    {check: oneOf(topicconfig.AtMostOnce, topicconfig.AtLeastOnce), excludes: ClassicQueues},
	"consumer-timeout":        {check: integerFrom(0)},
	"message-ttl":             {check: integerFrom(0), forOperator: true},
	"expires":                 {check: integerFrom(1), forOperator: true},
	"max-length":              {check: integerFrom(0), forOperator: true},
	"max-length-bytes":        {check: integerFrom(0), forOperator: true},
	"delivery-limit":          {check: integerFrom(math.MinInt32), excludes: ClassicQueues, forOperator: true},
	"overflow": {
		check: oneOf(topicconfig.DropHead, topicconfig.RejectPublish, topicconfig.RejectPublishDLX), forOperator: true,
	},

	// Replication and placement.
	"ha-mode":                {excludes: QuorumQueues, forOperator: true},
	"ha-params":              {excludes: QuorumQueues, forOperator: true},
	"ha-sync-mode":           {excludes: QuorumQueues, forOperator: true},
	"ha-sync-batch-size":     {},
	"ha-promote-on-shutdown": {excludes: QuorumQueues},
	"ha-promote-on-failure":  {excludes: QuorumQueues},
	"queue-master-locator":   {excludes: QuorumQueues},
	"queue-leader-locator":   {},
	"target-group-size":      {excludes: ClassicQueues, forOperator: true},

	// Storage.
	"queue-mode":           {excludes: QuorumQueues},
	"queue-version":        {forOperator: true},
	"max-in-memory-length": {excludes: ClassicQueues, forOperator: true},
	"max-in-memory-bytes":  {excludes: ClassicQueues, forOperator: true},

	// Streams.
	"max-age":                       {excludes: Queues},
	"initial-cluster-size":          {excludes: Queues},
	"stream-max-segment-size-bytes": {excludes: Queues},
	"stream-filter-size-bytes":      {},
}

func integerFrom(least int64) func(json.RawMessage) error {
	return func(value json.RawMessage) error {
		var n *int64
		if json.Unmarshal(value, &n) != nil || n == nil || *n < least {
			return fmt.Errorf("an integer of at least %d, without quotes", least)
		}
		return nil
	}
}

func nameFrom(leastBytes int) func(json.RawMessage) error {
	return func(value json.RawMessage) error {
		var name *string
		if json.Unmarshal(value, &name) != nil || name == nil || len(*name) < leastBytes || len(*name) > nameBytesMax {
			return fmt.Errorf("a string of %d to %d bytes", leastBytes, nameBytesMax)
		}
		return nil
	}
}

func oneOf(choices ...string) func(json.RawMessage) error {
	return func(value json.RawMessage) error {
		var choice string
		if json.Unmarshal(value, &choice) != nil || !slices.Contains(choices, choice) {
			return errors.New(strings.Join(choices, " or "))
		}
		return nil
	}
}

func (d Definition) names() []string { return slices.Sorted(maps.Keys(d)) }

// Harmless returns the keys that are accepted and have no effect, sorted.
func (d Definition) Harmless() []string {
	return slices.DeleteFunc(d.names(), func(name string) bool {
		k, known := keys[name]
		return !known || k.check != nil
	})
}

// Caveat returns why the keys of a valid definition may not do what they say, or "". RabbitMQ accepts them too.
func (d Definition) Caveat() string {
	set, _ := d.decode(false) // an ordinary policy may have every key
	parks := set.DeadLetterExchange != nil && set.Overflow == topicconfig.RejectPublish
	switch {
	case d.excluded() == Queues:
		return "it applies to no queue, because neither classic nor quorum queues have all its keys"
	case set.DeadLetterStrategy == topicconfig.AtLeastOnce && !parks:
		return "at-least-once has an effect only in queues with a dead-letter exchange and the overflow reject-publish"
	}
	return ""
}

func (d Definition) excluded() (kinds Target) {
	for _, name := range d.names() {
		kinds |= keys[name].excludes
	}
	return kinds
}

func (d Definition) decode(operator bool) (s Settings, _ error) {
	if len(d) == 0 {
		return s, errors.New("the definition of a policy needs at least one key")
	}
	for _, name := range d.names() {
		if err := checkKey(name, d[name], operator); err != nil {
			return s, err
		}
	}
	text, err := json.Marshal(d)
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	return s, err
}

func checkKey(name string, value json.RawMessage, operator bool) error {
	k, known := keys[name]
	bare := strings.TrimPrefix(name, "x-")
	_, isArgument := keys[bare]
	switch {
	case strings.HasPrefix(name, "federation-"):
		return fmt.Errorf("weir has no federation, so it cannot honor the key %.60q; remove it from the policy", name)
	case !known && isArgument:
		return fmt.Errorf("%s is the name of an argument; in a policy, write %s", name, bare)
	case !known:
		return fmt.Errorf("weir does not support the key %.60q; remove it from the policy", name)
	case operator && !k.forOperator:
		return fmt.Errorf("an operator policy cannot have the key %s; put it in an ordinary policy", name)
	case k.check == nil:
		return nil
	}
	if err := k.check(value); err != nil {
		return fmt.Errorf("%s is %.60s; it must be %w", name, value, err)
	}
	return nil
}
