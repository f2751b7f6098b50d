package apppage

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/sim/timeline"
)

// nameBytes is how much of a record's value its name has.
const nameBytes = 40

type identity struct{ topic, key, value string }

type place struct {
	partition string
	offset    int64
}

// catalog names the records of an application, and knows where they are stored.
type catalog struct {
	names   map[identity]string
	uses    map[string]int // of each name, before a number makes it unique
	ordered []string
	at      map[place]string
	places  map[string][]place // by name
	ackedAt map[place]time.Duration
}

func newCatalog() *catalog {
	return &catalog{
		names: map[identity]string{}, uses: map[string]int{}, at: map[place]string{}, places: map[string][]place{},
		ackedAt: map[place]time.Duration{},
	}
}

// name returns a record's value in quotes, or its key if it has no value.
func (c *catalog) name(topic string, r *batch.Record) string {
	id := identity{topic, string(r.Key), string(r.Value)}
	if name, ok := c.names[id]; ok {
		return name
	}
	text := id.value
	if text == "" {
		text = id.key
	}
	name := strconv.Quote(timeline.Shorten(text, nameBytes))
	c.uses[name]++
	if n := c.uses[name]; n > 1 {
		name += fmt.Sprintf(" (%d)", n)
	}
	c.names[id] = name
	c.ordered = append(c.ordered, name)
	return name
}

func (c *catalog) place(name string, p place) {
	if c.at[p] != name {
		c.at[p] = name
		c.places[name] = append(c.places[name], p)
	}
}

// namedOffsetsLimit bounds the names that are made up for one range of offsets.
const namedOffsetsLimit = 1000

// recordsAt implements recording.RecordsAt. A record that no Kafka client has sent or read is named by its offset.
func (c *catalog) recordsAt(partition string, first, end int64) (names []string) {
	for offset := first; offset < end && offset-first < namedOffsetsLimit; offset++ {
		name, ok := c.at[place{partition, offset}]
		if !ok {
			name = fmt.Sprintf("%s@%d", partition, offset)
		}
		names = append(names, name)
	}
	return names
}

// firstDuplicate returns the first record that is stored more than once, and a sentence about it. It returns none for
// an application that sends the same payload again and again.
func (c *catalog) firstDuplicate() (name, finding string) {
	duplicates := slices.DeleteFunc(slices.Clone(c.ordered), func(name string) bool { return len(c.places[name]) < 2 })
	if len(duplicates) == 0 || 2*len(duplicates) > len(c.ordered) {
		return "", ""
	}
	name = duplicates[0]
	var places []string
	for _, p := range c.places[name] {
		places = append(places, fmt.Sprintf("at offset %d of %s", p.offset, p.partition))
	}
	finding = fmt.Sprintf("Record %s is stored more than once: %s.", name, timeline.List(places))
	if others := len(duplicates) - 1; others > 0 {
		finding += fmt.Sprintf(" Other records with more than one copy: %d.", others)
	}
	return name, finding
}
