package groupconfig

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// Kind is the kind of entity under which the metadata stores group settings.
const Kind = metadatapb.EntityKind_ENTITY_KIND_GROUP

// OffsetReset says where a share group starts in a partition that it has not read before.
type OffsetReset uint8

// The values of share.auto.offset.reset.
const (
	Latest OffsetReset = iota
	Earliest
	ByDuration // at the first record that is at most Config.ResetAge old
)

// Config holds what a group overrides. A zero field means the server's default.
type Config struct {
	ConsumerSession, ConsumerHeartbeat time.Duration
	ShareSession, ShareHeartbeat       time.Duration
	RecordLock                         time.Duration
	DeliveryLimit, MaxRecordLocks      int
	Reset                              OffsetReset
	ResetAge                           time.Duration
	ReadCommitted                      bool
	RenewDisabled                      bool
}

// Lookup returns a group's settings. It costs one map lookup and the parsing of what the group overrides, so callers
// need no cache.
func Lookup(s *metadata.State, group string) Config { return resolve(s.Entities().Get(Kind, group)) }

// AsksForLatest reports whether a group has explicitly set share.auto.offset.reset to latest. Config cannot tell that
// from the default, which callers with another default need to.
func AsksForLatest(s *metadata.State, group string) bool {
	value, _ := topicconfig.Overrides(s.Entities().Get(Kind, group)).Get(offsetReset)
	return value == "latest"
}

func resolve(o topicconfig.Overrides) (c Config) {
	for _, entry := range o {
		switch v := entry.Value; entry.Key {
		case consumerSession:
			c.ConsumerSession = millis(v)
		case consumerHeartbeat:
			c.ConsumerHeartbeat = millis(v)
		case shareSession:
			c.ShareSession = millis(v)
		case shareHeartbeat:
			c.ShareHeartbeat = millis(v)
		case recordLock:
			c.RecordLock = millis(v)
		case deliveryLimit:
			c.DeliveryLimit = number(v)
		case maxRecordLocks:
			c.MaxRecordLocks = number(v)
		case offsetReset:
			c.Reset, c.ResetAge, _ = parseReset(v)
		case isolationLevel:
			c.ReadCommitted = v == "read_committed"
		case renewEnable:
			c.RenewDisabled = v == "false"
		}
	}
	return c
}

// number parses a value that was validated when it was set.
func number(v string) int {
	n, _ := strconv.Atoi(v)
	return n
}

func millis(v string) time.Duration { return time.Duration(number(v)) * time.Millisecond }

// ServerDefaults returns the settings whose default the cluster changes.
func ServerDefaults(cluster *clustersettings.Effective) topicconfig.Overrides {
	return topicconfig.Inherited(Settings, cluster)
}

// WithShareDefaults fills in the limits of share delivery that the group does not override.
func (c Config) WithShareDefaults(cluster *clustersettings.Effective) Config {
	c.RecordLock = cmp.Or(c.RecordLock, cluster.Duration(clustersettings.ShareLock))
	c.DeliveryLimit = cmp.Or(c.DeliveryLimit, cluster.Int(clustersettings.ShareDeliveries))
	c.MaxRecordLocks = cmp.Or(c.MaxRecordLocks, cluster.Int(clustersettings.ShareLocks))
	return c
}

// Apply returns a group's overrides after the changes. The error is meant for the client, with code INVALID_CONFIG.
func Apply(current, server topicconfig.Overrides, changes []topicconfig.Change) (topicconfig.Overrides, error) {
	next, err := current.ApplyWith(Settings, "group", changes)
	if err != nil {
		return nil, err
	}
	effective := slices.Concat(next, server)
	for _, s := range Settings {
		effective = append(effective, metadata.Config{Key: s.Name, Value: s.Default})
	}
	for _, session := range []string{consumerSession, shareSession, streamsSession} {
		heartbeat := strings.Replace(session, "session.timeout", "heartbeat.interval", 1)
		timeout, _ := effective.Get(session)
		if interval, _ := effective.Get(heartbeat); number(interval) >= number(timeout) {
			return nil, fmt.Errorf("%s (%s) must be greater than %s (%s)", session, timeout, heartbeat, interval)
		}
	}
	return next, nil
}
