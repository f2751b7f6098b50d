package streamsgroup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Catalog is an immutable view of the cluster's topics. Its values must be comparable.
type Catalog interface {
	// Partitions returns a topic's partition count, or 0 if it does not exist.
	Partitions(topic string) int32
}

// StatusCode is a condition that a heartbeat response reports. The values are Kafka's.
type StatusCode int8

// The status codes.
const (
	StaleTopology StatusCode = iota
	MissingSourceTopics
	IncorrectlyPartitioned
	MissingInternalTopics
	ShutdownApplication
	AssignmentDelayed
	MissingClientTags
)

// Status is a condition with its explanation.
type Status struct {
	Code   StatusCode
	Detail string
}

func statusf(code StatusCode, format string, args ...any) *Status {
	return &Status{code, fmt.Sprintf(format, args...)}
}

// layout is a topology applied to the topics that exist. It is immutable.
type layout struct {
	found   []int32          // partition counts of Topology.topics in the catalog
	counts  map[string]int32 // the partition count that the topology needs for each topic
	problem *Status          // why there are no tasks
	missing []InternalTopic  // the topics to create, if problem is MissingInternalTopics

	tasks  []int32 // how many each subtopology has; nil with a problem
	inputs int     // partitions that they read
}

func (t *Topology) lookUp(c Catalog) []int32 {
	found := make([]int32, len(t.topics))
	for i, name := range t.topics {
		found[i] = c.Partitions(name)
	}
	return found
}

func newLayout(t *Topology, c Catalog) *layout {
	l := &layout{found: t.lookUp(c), counts: t.deriveCounts(c.Partitions)}
	l.problem = missingSources(t, c)
	for i := 0; i < len(t.Subtopologies) && l.problem == nil; i++ {
		l.problem = l.copartition(&t.Subtopologies[i])
	}
	if l.problem != nil {
		return l
	}
	tasks, inputs := l.countTasks(t)
	if inputs > MaxInputs {
		l.problem = statusf(IncorrectlyPartitioned, "the topology reads %d partitions; the limit is %d", inputs, MaxInputs)
		return l
	}
	l.problem = l.checkInternalTopics(t, c)
	if l.problem == nil {
		l.tasks, l.inputs = tasks, inputs
	}
	return l
}

func missingSources(t *Topology, c Catalog) *Status {
	var missing []string
	for i := range t.Subtopologies {
		for _, name := range t.Subtopologies[i].Sources {
			if c.Partitions(name) == 0 {
				missing = append(missing, name)
			}
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return statusf(MissingSourceTopics, "source topics are missing: %s", Summarize(missing))
}

// Summarize joins the first few of some names, in order, for a status.
func Summarize(names []string) string {
	const shown = 10
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

// deriveCounts returns the partition counts of the source and repartition topics. A repartition topic without a fixed
// count gets the largest known count among the inputs of the first subtopology that writes it.
func (t *Topology) deriveCounts(source func(string) int32) map[string]int32 {
	counts := map[string]int32{}
	var writers []*Subtopology
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		for _, name := range s.Sources {
			counts[name] = source(name)
		}
		for _, r := range s.Repartitions {
			counts[r.Name] = cmp.Or(r.Partitions, counts[r.Name])
		}
		writers = append(writers, s)
	}
	for {
		var waiting []*Subtopology
		for _, s := range writers {
			n := s.widestInput(counts)
			if n == 0 {
				waiting = append(waiting, s)
				continue
			}
			for _, name := range s.Sinks {
				counts[name] = cmp.Or(counts[name], n)
			}
		}
		if len(waiting) == len(writers) {
			return counts
		}
		writers = waiting
	}
}

func (s *Subtopology) widestInput(counts map[string]int32) (n int32) {
	for _, name := range s.Sources {
		n = max(n, counts[name])
	}
	for i := range s.Repartitions {
		n = max(n, counts[s.Repartitions[i].Name])
	}
	return n
}

// copartition gives the repartition topics of each copartition group the count of the group's fixed topics or, if it
// has none, the largest among them.
func (l *layout) copartition(s *Subtopology) *Status {
	for _, c := range s.Copartitions {
		var fixed, flexible []string
		for _, i := range c.Sources {
			fixed = append(fixed, s.Sources[i])
		}
		var n int32
		for _, i := range c.Repartitions {
			r := &s.Repartitions[i]
			if r.Partitions > 0 {
				fixed = append(fixed, r.Name)
			} else {
				flexible, n = append(flexible, r.Name), max(n, l.counts[r.Name])
			}
		}
		for _, name := range fixed {
			n = l.counts[fixed[0]]
			if l.counts[name] != n {
				return statusf(IncorrectlyPartitioned, "topics %s and %s must be copartitioned, but have %d and %d partitions",
					fixed[0], name, n, l.counts[name])
			}
		}
		for _, name := range flexible {
			l.counts[name] = n
		}
	}
	return nil
}

// countTasks returns the number of tasks of each subtopology, and how many partitions they read in all. It also sizes
// each changelog topic in l.counts, with a partition for every task that writes it.
func (l *layout) countTasks(t *Topology) (tasks []int32, inputs int) {
	tasks = make([]int32, len(t.Subtopologies))
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		tasks[i] = s.widestInput(l.counts)
		for _, name := range s.Inputs() {
			inputs += int(l.counts[name])
		}
		for _, c := range s.Changelogs {
			if _, isInput := t.readers[c.Name]; !isInput { // a table may use its source topic as the changelog
				l.counts[c.Name] = max(l.counts[c.Name], tasks[i])
			}
		}
	}
	return tasks, inputs
}

func (l *layout) checkInternalTopics(t *Topology, c Catalog) *Status {
	var missing []InternalTopic
	seen := map[string]bool{}
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		for _, topic := range l.sized(slices.Concat(s.Repartitions, s.Changelogs)) {
			switch n := c.Partitions(topic.Name); {
			case n == 0 && !seen[topic.Name]:
				missing, seen[topic.Name] = append(missing, topic), true
			case n != 0 && n != topic.Partitions:
				return statusf(IncorrectlyPartitioned, "internal topic %s has %d partitions, but the topology needs %d",
					topic.Name, n, topic.Partitions)
			}
		}
	}
	if len(missing) == 0 {
		return nil
	}
	l.missing = missing
	return statusf(MissingInternalTopics, "internal topics are missing: %s", Summarize(namesOf(missing)))
}

// sized returns copies of topics with the partition counts that they need.
func (l *layout) sized(topics []InternalTopic) []InternalTopic {
	topics = slices.Clone(topics)
	for i := range topics {
		topics[i].Partitions = l.counts[topics[i].Name]
	}
	return topics
}

// has reports whether the task exists.
func (l *layout) has(t task) bool {
	return t.subtopology >= 0 && int(t.subtopology) < len(l.tasks) && t.partition >= 0 &&
		t.partition < l.tasks[t.subtopology]
}
