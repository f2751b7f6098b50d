package copier

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
)

// Importer works on some topics and groups of two clusters.
type Importer struct {
	Source *kafkaio.Reader
	Weir   kafkaio.Writer
	Topics Selection
	Groups Selection
}

// Selection chooses topics or groups. Without Names and Match, it chooses all that Exclude does not match.
type Selection struct {
	Names          []string
	Match, Exclude *regexp.Regexp
}

func (s Selection) has(name string) bool {
	switch {
	case s.Exclude != nil && s.Exclude.MatchString(name):
		return false
	case s.Match != nil && s.Match.MatchString(name):
		return true
	}
	return slices.Contains(s.Names, name) || s.Match == nil && len(s.Names) == 0
}

// problems maps the text of an error to what it concerns, so that an outage takes one line and not one per partition.
type problems map[string][]string

// add records err unless it is nil. subject may be empty.
func (p problems) add(subject string, err error) {
	if err != nil {
		p[err.Error()] = append(p[err.Error()], subject)
	}
}

func (p problems) lines() []string {
	const linesMax = 20
	lines := []string{}
	for text, subjects := range p {
		switch first := slices.Min(subjects); {
		case first == "":
			lines = append(lines, text)
		case len(subjects) == 1:
			lines = append(lines, first+": "+text)
		default:
			lines = append(lines, fmt.Sprintf("%s and %d more: %s", first, len(subjects)-1, text))
		}
	}
	slices.Sort(lines)
	if len(lines) > linesMax {
		lines = append(lines[:linesMax], fmt.Sprintf("and %d more problems", len(lines)-linesMax))
	}
	return lines
}

// err returns the problems as one error, or nil.
func (p problems) err() error {
	if len(p) == 0 {
		return nil
	}
	return fmt.Errorf("%s", strings.Join(p.lines(), "\n"))
}

func partitionName(p kafkaio.Partition) string { return fmt.Sprintf("%s/%d", p.Topic, p.Index) }

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

const (
	// scansAtOnce bounds memory: a scan holds a fetch response and a decompressed batch.
	scansAtOnce = 8
	// changesAtOnce lets small changes share the commits of weir's WAL and metadata.
	changesAtOnce = 64
)

// inParallel returns fn of each item, with at most limit calls under way.
func inParallel[T, R any](limit int, items []T, fn func(T) R) []R {
	results := make([]R, len(items))
	var calls errgroup.Group
	calls.SetLimit(limit)
	for i, item := range items {
		calls.Go(func() error {
			results[i] = fn(item)
			return nil
		})
	}
	_ = calls.Wait() // no call fails
	return results
}
