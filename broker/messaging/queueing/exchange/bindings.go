package exchange

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
)

// bindingIndex finds the queues that list a binding to an exchange in their own settings. It does no I/O, and Routes.mu
// guards it.
type bindingIndex struct {
	topics    []*replica.Topic        // by name, as last seen
	exchanges map[string]*boundQueues // by id
}

// boundQueues are the bindings of one exchange: those whose keys have no wildcard, and the others. Each list is sorted
// by key, and then by topic.
type boundQueues struct{ literal, wild []bound }

type bound struct {
	key   string
	topic *replica.Topic
}

func compareBound(a, b bound) int {
	return cmp.Or(strings.Compare(a.key, b.key), strings.Compare(a.topic.Name, b.topic.Name))
}

// update brings the index up to date with topics, the result of replica.Topics.All. That list, and each topic in it, is
// replaced whenever it changes, so comparing pointers finds the changes.
func (x *bindingIndex) update(topics []*replica.Topic) {
	old := x.topics
	if len(topics) == len(old) && (len(old) == 0 || &topics[0] == &old[0]) {
		return
	}
	x.topics = topics
	for len(old) > 0 || len(topics) > 0 {
		switch {
		case len(old) > 0 && len(topics) > 0 && old[0] == topics[0]:
			old = old[1:]
			topics = topics[1:]
		case len(topics) == 0 || len(old) > 0 && old[0].Name <= topics[0].Name:
			x.set(old[0], false)
			old = old[1:]
		default:
			x.set(topics[0], !topics[0].Deleting)
			topics = topics[1:]
		}
	}
}

// set adds or removes the bindings of a topic.
func (x *bindingIndex) set(t *replica.Topic, present bool) {
	for _, b := range queuedef.DeclaredOf(t).Bindings {
		if x.exchanges == nil {
			x.exchanges = map[string]*boundQueues{}
		}
		queues := x.exchanges[b.ExchangeID]
		if queues == nil {
			queues = &boundQueues{}
			x.exchanges[b.ExchangeID] = queues
		}
		list := &queues.literal
		entry := bound{b.Key, t}
		if strings.ContainsAny(b.Key, "*#") {
			list = &queues.wild
		}
		switch at, found := slices.BinarySearchFunc(*list, entry, compareBound); {
		case present && !found:
			*list = slices.Insert(*list, at, entry)
		case found && !present:
			*list = slices.Delete(*list, at, at+1)
		}
		if len(queues.literal)+len(queues.wild) == 0 {
			delete(x.exchanges, b.ExchangeID)
		}
	}
}

// match returns the queues that have a binding which matches a key, each queue once.
func (x *bindingIndex) match(exchangeID, kind, key string) (topics []*replica.Topic) {
	queues := x.exchanges[exchangeID]
	if queues == nil {
		return nil
	}
	literal := queues.literal
	if kind != Fanout {
		from, _ := slices.BinarySearchFunc(literal, key, func(b bound, key string) int { return strings.Compare(b.key, key) })
		literal = literal[from:]
	}
	for _, b := range literal {
		if kind != Fanout && b.key != key {
			break
		}
		topics = append(topics, b.topic)
	}
	for _, b := range queues.wild {
		if matches(kind, b.key, key) {
			topics = append(topics, b.topic)
		}
	}
	return distinct(topics)
}

// distinct sorts topics by id, and keeps each once. The bindingTable lists them in that order, which makes this cheap.
func distinct(topics []*replica.Topic) []*replica.Topic {
	slices.SortFunc(topics, func(a, b *replica.Topic) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	return slices.CompactFunc(topics, func(a, b *replica.Topic) bool { return a.ID == b.ID })
}

// matches reports whether a type of exchange routes a key through a binding.
func matches(kind, binding, key string) bool {
	return kind == Fanout || binding == key || kind == Topic && matchesWords(binding, key)
}

// words is what is left of a routing key. The empty key has no words, but "." has two.
type words struct {
	rest string
	more bool
}

func (w words) next() (word string, after words) {
	word, after.rest, after.more = strings.Cut(w.rest, ".")
	return word, after
}

// matchesWords reports whether a routing key matches the pattern of a topic exchange, in which * stands for one word
// and # for any number. After a mismatch it backtracks only to the latest #, so no pattern takes more than quadratic
// time.
func matchesWords(pattern, key string) bool {
	p, k := words{pattern, pattern != ""}, words{key, key != ""}
	var retryP, retryK words
	for {
		want, afterP := p.next()
		word, afterK := k.next()
		switch {
		case p.more && want == "#":
			p, retryP, retryK = afterP, afterP, k
		case p.more && k.more && (want == "*" || want == word):
			p, k = afterP, afterK
		case !p.more && !k.more:
			return true
		case retryK.more:
			_, retryK = retryK.next()
			p, k = retryP, retryK
		default:
			return false
		}
	}
}

// matchModeOf reads the argument x-match of a binding. needsAll says that all arguments must match, and not just any.
// withX says that those whose names begin with "x-" count too.
func matchModeOf(args amqpwire.Table) (needsAll, withX, valid bool) {
	v := args.Get("x-match")
	mode, withX := strings.CutSuffix(string(v.Data), "-with-x")
	return mode != "any", withX, v.Kind == 0 || v.Kind == amqpwire.KindString && (mode == "all" || mode == "any")
}

// matchesHeaders reports whether the headers of a message match the arguments of a binding. Both must have canonical
// values. An argument without a value asks only that the header is present.
func matchesHeaders(args amqpwire.Table, headers map[string]amqpwire.Value) bool {
	needsAll, withX, _ := matchModeOf(args)
	for name, want := range args.All {
		if string(name) == "x-match" || !withX && bytes.HasPrefix(name, []byte("x-")) {
			continue
		}
		got, present := headers[string(name)]
		matched := present && (want.Kind == amqpwire.KindVoid || want.Kind == got.Kind && bytes.Equal(want.Data, got.Data))
		if matched != needsAll {
			return matched
		}
	}
	return needsAll
}
