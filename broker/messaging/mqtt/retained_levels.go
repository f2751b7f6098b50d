package mqtt

import (
	"hash/crc32"
	"strings"

	"github.com/google/btree"

	"github.com/weirmq/weir/broker/internal/clientmem"
)

const (
	// indexedLevels is how many of a topic's first levels can have an index.
	indexedLevels = 16
	// byLength is the position, in levelIndexes.indexes, of the index whose key is a topic's number of levels.
	byLength = indexedLevels
	// levelEntryBytes is the memory of a levelEntry in a tree that is half full. It shares its topic with retainedEntry.
	levelEntryBytes = 48
	// buildStepMax bounds the topics that one step of a scan adds to an index, because it holds locks.
	buildStepMax = 4 * scanStepMax
)

// levelIndexes find retained topics by the name at one level. The order of whole topics cannot serve a filter such as
// site/+/device7 without a visit to every site.
//
// Most namespaces never need one, so an index is built piece by piece by the scans that lack it, and dropped when
// memory runs short. An index has exactly the topics that it covers, and is used only once it covers all. It only lets
// a scan skip topics; the filter decides what matches. retainedStore.mu guards the indexes.
type levelIndexes struct {
	topics  *btree.BTreeG[retainedEntry]
	memory  clientmem.Share
	indexes [indexedLevels + 1]*levelIndex
}

type levelIndex struct {
	entries  *btree.BTreeG[levelEntry]
	builtTo  string // the first topic that it does not cover, unless it is complete
	complete bool
}

type levelEntry struct {
	key   uint32
	topic string
}

func (a levelEntry) less(b levelEntry) bool {
	return a.key < b.key || a.key == b.key && a.topic < b.topic
}

// levelKey returns a topic's key in the index at a position, unless the topic has too few levels.
func levelKey(topic string, position int) (key uint32, ok bool) {
	if position == byLength {
		return uint32(strings.Count(topic, "/")), true
	}
	for level := range strings.SplitSeq(topic, "/") {
		if position == 0 {
			return crc32.ChecksumIEEE([]byte(level)), true
		}
		position--
	}
	return 0, false
}

// levelTerm is the key that every match of a filter has in one index.
type levelTerm struct {
	position int
	key      uint32
}

func (t levelTerm) holdsFor(topic string) bool {
	key, ok := levelKey(topic, t.position)
	return ok && key == t.key
}

// levelTerms returns what a filter demands after its first +. The order of topics serves the levels before that.
func levelTerms(filter string) (terms []levelTerm) {
	add := func(position int) {
		key, _ := levelKey(filter, position)
		terms = append(terms, levelTerm{position, key})
	}
	afterPlus := false
	for position, level := range strings.Split(filter, "/") {
		switch {
		case level == "#":
			return terms
		case level == "+":
			afterPlus = true
		case afterPlus && position < indexedLevels:
			add(position)
		}
	}
	if afterPlus {
		add(byLength)
	}
	return terms
}

// seek returns the name at which a scan may continue: no topic from the name from up to that one satisfies all the
// terms. It uses only complete indexes.
func (l *levelIndexes) seek(terms []levelTerm, from string) string {
	for _, term := range terms {
		index := l.indexes[term.position]
		if index == nil || !index.complete {
			continue
		}
		next := "\xff" // above all UTF-8
		index.entries.AscendGreaterOrEqual(levelEntry{term.key, from}, func(e levelEntry) bool {
			if e.key == term.key {
				next = e.topic
			}
			return false
		})
		from = next
	}
	return from
}

// build adds up to limit topics to an index that would have let a scan skip the topic visited. It creates that index if
// there is memory for it.
func (l *levelIndexes) build(terms []levelTerm, visited string, limit int) {
	for _, term := range terms {
		if term.holdsFor(visited) {
			continue
		}
		// It leaves more room than shed asks for, so that an index is not built only to be dropped.
		if l.indexes[term.position] == nil && l.memory.FitsLeaving(8, int64(l.topics.Len())*levelEntryBytes) {
			l.indexes[term.position] = &levelIndex{entries: btree.NewG(32, levelEntry.less)}
		}
		if index := l.indexes[term.position]; index != nil && !index.complete {
			l.extend(term.position, limit)
			l.shed()
			return
		}
	}
}

func (l *levelIndexes) extend(position, limit int) {
	index := l.indexes[position]
	index.complete = true
	l.topics.AscendGreaterOrEqual(retainedEntry{topic: index.builtTo}, func(e retainedEntry) bool {
		if limit == 0 {
			index.builtTo = e.topic
			index.complete = false
			return false
		}
		limit--
		l.insertAt(position, e.topic)
		return true
	})
}

func (l *levelIndexes) insertAt(position int, topic string) {
	if key, ok := levelKey(topic, position); ok {
		l.indexes[position].entries.ReplaceOrInsert(levelEntry{key, topic})
		l.memory.Add(levelEntryBytes)
	}
}

// insert adds a topic that is new in l.topics to the indexes that cover it.
func (l *levelIndexes) insert(topic string) {
	for position, index := range l.indexes {
		if index != nil && (index.complete || topic < index.builtTo) {
			l.insertAt(position, topic)
		}
	}
}

func (l *levelIndexes) remove(topic string) {
	for position, index := range l.indexes {
		if index == nil {
			continue
		}
		key, _ := levelKey(topic, position)
		if _, found := index.entries.Delete(levelEntry{key, topic}); found {
			l.memory.Add(-levelEntryBytes)
		}
	}
}

// shed drops indexes before they take the memory that messages and subscriptions need.
func (l *levelIndexes) shed() {
	for position, index := range l.indexes {
		if index != nil && !l.memory.FitsLeaving(16, levelEntryBytes) {
			l.memory.Add(-int64(index.entries.Len()) * levelEntryBytes)
			l.indexes[position] = nil
		}
	}
}
