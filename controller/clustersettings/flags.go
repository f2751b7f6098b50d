package clustersettings

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/controller/metadata"
)

// Flags is what one node publishes: its roles and the flags that it was given, sorted by key.
type Flags []metadata.Config

const (
	keyBroker     = "role.broker"
	keyController = "role.controller"
	keyFleet      = "role.fleet"
	// keyForgotten is the only key in the row of a node that no longer counts. A broker without a row does count: it
	// may have failed before it could publish its flags.
	keyForgotten = "forgotten"
)

// Local is a node's own configuration.
type Local struct {
	Broker, Controller bool
	Fleet              bool // the autoscaler launched the broker
	Values             Values
	// Given has the text of the flags that were set, by name. A value other than the default counts as given anyway.
	Given map[string]string
}

// Flags returns what the node publishes: its roles, its values of the settings in Table, and a digest of each other
// flag that nodes compare.
func (l Local) Flags() (f Flags) {
	for id, s := range Table {
		if _, given := l.Given[s.Flag]; given || l.Values[id] != s.Default {
			f = f.withNumber(s.Flag, l.Values[id])
		}
	}
	addRole := func(role string, compared []string) {
		f = f.withNumber(role, 1)
		for _, name := range compared {
			if text, given := l.Given[name]; given {
				digest := sha256.Sum256([]byte(text))
				f = f.with(name, hex.EncodeToString(digest[:8]))
			}
		}
	}
	if l.Broker {
		addRole(keyBroker, brokerFlags)
	}
	if l.Fleet {
		addRole(keyFleet, nil)
	}
	if l.Controller {
		addRole(keyController, controllerFlags)
	}
	return f
}

func (f Flags) with(key, value string) Flags {
	at, _ := slices.BinarySearchFunc(f, key, func(c metadata.Config, k string) int { return strings.Compare(c.Key, k) })
	return slices.Insert(f, at, metadata.Config{Key: key, Value: value})
}

func (f Flags) withNumber(key string, n int64) Flags { return f.with(key, strconv.FormatInt(n, 10)) }

// text returns the value of a key, or "".
func (f Flags) text(key string) string {
	for _, c := range f {
		if c.Key == key {
			return c.Value
		}
	}
	return ""
}

// value returns the value that the node gave for a setting. A value that no flag could have produced counts as not
// given, because acting on it might delete all data.
func (f Flags) value(id ID) (n int64, given bool) {
	text := f.text(Table[id].Flag)
	if text == "" {
		return 0, false
	}
	n, err := strconv.ParseInt(text, 10, 64)
	s := Table[id]
	if s.Unit == Clock || s.Unit == Policy {
		return n, err == nil && s.Min <= n && n <= s.Max
	}
	return n, err == nil && (n > 0 || n == 0 && s.Min == 0)
}

func (f Flags) controllerOnly() bool { return f.text(keyController) != "" && f.text(keyBroker) == "" }
