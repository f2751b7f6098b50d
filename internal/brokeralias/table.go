package brokeralias

import (
	"encoding/binary"
	"slices"
)

const (
	// SoftwareName is the name with which a client asks for aliases. It names librdkafka, because it replaces the name by
	// which a broker chooses the failover hints and the advice for that library.
	SoftwareName = "librdkafka-weir-aliases"
	// Setting is the line of librdkafka's configuration that asks for aliases.
	Setting = "client.software.name=" + SoftwareName
)

// Each broker has a block of ids above those of zone routing's fallbacks. Alias 5 of broker 3 is 2000000305.
const (
	firstID   = 2_000_000_000
	blockSize = 100
	blocks    = 1_000_000
)

const (
	// shares is the number of parts into which a broker's partitions are dealt, and so the most aliases that it has. It is
	// a prime, because a broker often leads every nth partition of a topic, and those would otherwise fall into a few.
	shares = 31
	// totalMax bounds the aliases of all brokers together, because each costs a client a thread and file descriptors. Only
	// countMin exceeds it.
	totalMax = 128
	countMin = 2
)

// countFor returns how many aliases each of so many brokers has. It halves when the cluster doubles, so that few
// changes of the cluster's size change the aliases, and each alias has about as many shares as the others.
func countFor(brokers int) int32 {
	count := shares
	for count > countMin && count*brokers > totalMax {
		count = (count + 1) / 2
	}
	return int32(count)
}

// Table has the aliases of a cluster's brokers. The zero Table has none.
type Table struct {
	count int32           // for each broker
	first map[int32]int32 // each broker's lowest alias
}

// NewTable returns the aliases of the brokers with these ids, which may come in any order and more than once.
func NewTable(brokers []int32) Table {
	brokers = slices.Compact(slices.Sorted(slices.Values(brokers)))
	t := Table{count: countFor(len(brokers)), first: make(map[int32]int32, len(brokers))}
	// A node id can be almost any int32. A client would confuse two brokers whose ids or aliases were in one block.
	taken := map[int32]bool{}
	for _, id := range brokers {
		if id >= firstID {
			taken[(id-firstID)/blockSize] = true
		}
	}
	for _, id := range brokers {
		block := id % blocks
		for taken[block] {
			block = (block + 1) % blocks
		}
		taken[block] = true
		t.first[id] = firstID + block*blockSize
	}
	return t
}

// Of returns a broker's aliases.
func (t Table) Of(broker int32) []int32 {
	first, found := t.first[broker]
	if !found {
		return nil
	}
	aliases := make([]int32, t.count)
	for i := range aliases {
		aliases[i] = first + int32(i)
	}
	return aliases
}

// Leader returns the id under which a broker leads a partition: an alias, or its own id if it has none. The own id is
// left to other requests, so that those do not wait for a PUT behind Produce requests.
func (t Table) Leader(broker int32, topic [16]byte, partition int32) int32 {
	first, found := t.first[broker]
	if !found {
		return broker
	}
	// Without the topic, all topics that have one partition would share an alias.
	place := int64(binary.BigEndian.Uint32(topic[12:])) + int64(partition)
	return first + int32(place%shares)%t.count
}
