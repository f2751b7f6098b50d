package topicconfig

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/controller/metadata"
)

// Overrides are settings that take precedence over the defaults. The first entry for a name counts.
type Overrides []metadata.Config

// Operation is a kind of change, numbered as in IncrementalAlterConfigs.
type Operation int8

// The operations. Append and Subtract apply to lists only.
const (
	Set Operation = iota
	Delete
	Append
	Subtract
)

// Change is one operation on one setting.
type Change struct {
	Op          Operation
	Name, Value string
}

// ErrNotList is wrapped by the error for Append or Subtract on a setting with one value.
var ErrNotList = errors.New("it is not a list")

// maxValueBytes is the longest value that every version of DescribeConfigs can carry.
const maxValueBytes = math.MaxInt16

// Get returns the override of a setting.
func (o Overrides) Get(name string) (value string, ok bool) {
	for _, c := range o {
		if c.Key == name {
			return c.Value, true
		}
	}
	return "", false
}

// value returns the effective value of a known setting.
func (o Overrides) value(name string) string {
	if v, ok := o.Get(name); ok {
		return v
	}
	return lookup(name).Default
}

// number returns the effective value of a known integer setting. A value that bypassed validation counts as the
// default, because zero would be a retention limit.
func (o Overrides) number(name string) int64 {
	n, err := strconv.ParseInt(o.value(name), 10, 64)
	if err != nil {
		n, _ = strconv.ParseInt(lookup(name).Default, 10, 64)
	}
	return n
}

// Apply returns the overrides after all changes, sorted by name, and leaves o unchanged. The error is meant for the
// client, with code INVALID_CONFIG.
func (o Overrides) Apply(changes []Change) (Overrides, error) {
	next, err := o.ApplyWith(Settings, "topic", changes)
	if least, most := next.number(minCompactLag), next.number(maxCompactLag); least > most {
		return nil, fmt.Errorf("%s (%d) must not exceed %s (%d)", minCompactLag, least, maxCompactLag, most)
	}
	return next, err
}

// ApplyWith is Apply for the settings of any kind of resource. It checks each value on its own.
func (o Overrides) ApplyWith(settings []Setting, resource string, changes []Change) (Overrides, error) {
	next := slices.Clone(o)
	for _, c := range changes {
		old := func(x metadata.Config) bool { return x.Key == c.Name }
		if c.Op == Delete {
			next = slices.DeleteFunc(next, old)
			continue
		}
		i := slices.IndexFunc(settings, func(s Setting) bool { return s.Name == c.Name })
		if i < 0 {
			return nil, fmt.Errorf("unknown %s setting %.100q", resource, c.Name)
		}
		value, err := next.changedValue(&settings[i], c)
		if err != nil {
			return nil, err
		}
		next = append(slices.DeleteFunc(next, old), metadata.Config{Key: c.Name, Value: value})
	}
	slices.SortFunc(next, func(a, b metadata.Config) int { return strings.Compare(a.Key, b.Key) })
	return next, nil
}

// changedValue returns the canonical value of a setting after c.
func (o Overrides) changedValue(s *Setting, c Change) (string, error) {
	value := c.Value
	current, set := o.Get(c.Name)
	if !set {
		current = s.Default
	}
	switch {
	case c.Op == Set, len(value) > maxValueBytes:
	case s.Type != List:
		return "", fmt.Errorf("cannot append to or subtract from %s: %w", c.Name, ErrNotList)
	case c.Op == Append:
		value = strings.Join(append(splitList(current), splitList(value)...), ",")
	default:
		drop := splitList(value)
		kept := slices.DeleteFunc(splitList(current), func(x string) bool { return slices.Contains(drop, x) })
		value = strings.Join(kept, ",")
	}
	if len(value) > maxValueBytes {
		return "", fmt.Errorf("the value of %s has %d bytes; the limit is %d", c.Name, len(value), maxValueBytes)
	}
	canonical, ok := s.parse(strings.TrimSpace(value))
	if !ok {
		return "", fmt.Errorf("invalid value %.100q for %s: expected %s", value, c.Name, s.expected)
	}
	return canonical, nil
}
