package mqttproto

import (
	"slices"
	"strings"
)

const (
	// FilterLevelsMax bounds the depth of a Tree.
	FilterLevelsMax = 200
	// SharePrefix begins the filter of a shared subscription.
	SharePrefix = "$share/"
)

// HasWildcard reports whether s contains + or #.
func HasWildcard(s string) bool { return strings.ContainsAny(s, "+#") }

// ValidTopic reports whether a message can have that topic.
func ValidTopic(topic string) bool { return topic != "" && !HasWildcard(topic) && ValidString(topic) }

// Levels returns the number of levels of a filter or topic.
func Levels(s string) int { return strings.Count(s, "/") + 1 }

// ValidFilter reports whether every wildcard of a filter is a whole level, and # the last one.
func ValidFilter(filter string) bool {
	if filter == "" || Levels(filter) > FilterLevelsMax {
		return false
	}
	for more := true; more; {
		var level string
		level, filter, more = strings.Cut(filter, "/")
		if len(level) > 1 && HasWildcard(level) || level == "#" && more {
			return false
		}
	}
	return true
}

// CutShare splits $share/NAME/FILTER. It returns any other filter unchanged, and an empty one if NAME is invalid.
func CutShare(filter string) (name, rest string, shared bool) {
	rest, shared = strings.CutPrefix(filter, SharePrefix)
	if !shared {
		return "", filter, false
	}
	name, rest, _ = strings.Cut(rest, "/")
	if name == "" || HasWildcard(name) {
		return name, "", true
	}
	return name, rest, true
}

// LiteralPrefix returns what all topics that match a valid filter begin with.
func LiteralPrefix(filter string) string {
	i := strings.IndexAny(filter, "+#")
	if i < 0 {
		return filter
	}
	if filter[i] == '#' { // it also matches its parent
		return strings.TrimSuffix(filter[:i], "/")
	}
	return filter[:i]
}

// isReserved reports whether a topic is hidden from filters that begin with a wildcard.
func isReserved(topic string) bool { return strings.HasPrefix(topic, "$") }

// Matches reports whether a valid filter matches a topic.
func Matches(filter, topic string) bool {
	if isReserved(topic) && !isReserved(filter) {
		return false
	}
	for {
		want, filterRest, filterGoesOn := strings.Cut(filter, "/")
		level, topicRest, topicGoesOn := strings.Cut(topic, "/")
		switch {
		case want == "#":
			return true
		case want != "+" && want != level:
			return false
		case !topicGoesOn:
			return !filterGoesOn || filterRest == "#"
		case !filterGoesOn:
			return false
		}
		filter, topic = filterRest, topicRest
	}
}

// Seek lets a scan of sorted topics skip ahead. Given a topic that does not match the filter, it returns a name such
// that no topic from the given one up to, but excluding, that name matches, in byte order. The result may be topic
// itself.
func Seek(filter, topic string) string {
	rest := topic
	for want := range strings.SplitSeq(filter, "/") {
		parent := topic[:len(topic)-len(rest)]
		level, deeper, goesOn := strings.Cut(rest, "/")
		switch {
		case want == "#", !goesOn && (want == "+" || want == level):
			return topic
		case want == "+" || want == level:
			rest = deeper
		case rest < want:
			return parent + want
		case rest < want+"/":
			return parent + want + "/"
		case parent == "":
			return "\xff" // above all UTF-8
		default:
			return afterChildren(parent)
		}
	}
	return afterChildren(topic[:len(topic)-len(rest)])
}

// afterChildren returns the first name that sorts after all names with a prefix. The prefix ends with a slash.
func afterChildren(prefix string) string {
	return strings.TrimSuffix(prefix, "/") + string(rune('/'+1))
}

// searchedValuesMax is how many values of one filter a Tree searches without an index.
const searchedValuesMax = 32

// Tree finds the values whose filters match a topic. The zero value is empty.
type Tree[V comparable] struct {
	children  map[string]*Tree[V]
	values    []V
	positions map[V]int // in values, once there are many
}

// Add stores a value under a valid filter. The filter must not have that value already.
func (t *Tree[V]) Add(filter string, v V) {
	for level := range strings.SplitSeq(filter, "/") {
		child := t.children[level]
		if child == nil {
			if t.children == nil {
				t.children = map[string]*Tree[V]{}
			}
			child = &Tree[V]{}
			t.children[strings.Clone(level)] = child // the node may outlive this filter
		}
		t = child
	}
	t.values = append(t.values, v)
	if t.positions == nil && len(t.values) > searchedValuesMax {
		t.positions = map[V]int{}
	}
	for i := len(t.positions); t.positions != nil && i < len(t.values); i++ {
		t.positions[t.values[i]] = i
	}
}

func (t *Tree[V]) removeValue(v V) {
	if t.positions == nil {
		t.values = slices.DeleteFunc(t.values, func(other V) bool { return other == v })
	} else if i, found := t.positions[v]; found {
		last := len(t.values) - 1
		t.values[i] = t.values[last]
		t.positions[t.values[i]] = i
		delete(t.positions, v)
		t.values = slices.Delete(t.values, last, last+1)
	}
}

// Remove undoes Add.
func (t *Tree[V]) Remove(filter string, v V) {
	level, rest, more := strings.Cut(filter, "/")
	child := t.children[level]
	if child == nil {
		return
	}
	if more {
		child.Remove(rest, v)
	} else {
		child.removeValue(v)
	}
	if len(child.values) == 0 && len(child.children) == 0 {
		delete(t.children, level)
	}
}

// AppendMatches appends the values whose filters match a topic, in an order that depends only on earlier calls.
func (t *Tree[V]) AppendMatches(dst []V, topic string) []V {
	return t.match(dst, topic, !isReserved(topic))
}

func (t *Tree[V]) match(dst []V, topic string, wildcards bool) []V {
	level, rest, more := strings.Cut(topic, "/")
	candidates := [2]*Tree[V]{t.children[level]}
	if wildcards {
		dst = t.appendMultiLevel(dst)
		candidates[1] = t.children["+"]
	}
	for _, child := range candidates {
		switch {
		case child == nil:
		case more:
			dst = child.match(dst, rest, true)
		default:
			dst = child.appendMultiLevel(append(dst, child.values...))
		}
	}
	return dst
}

func (t *Tree[V]) appendMultiLevel(dst []V) []V {
	if all := t.children["#"]; all != nil {
		return append(dst, all.values...)
	}
	return dst
}
