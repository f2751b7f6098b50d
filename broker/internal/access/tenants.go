package access

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// storageInterval is how often a broker measures the tenants that have a storage limit.
const storageInterval = 2 * time.Second

// ErrUserDeleted is the ErrDenied of a client whose user no longer exists.
var ErrUserDeleted = replica.Explain(ErrDenied, "the user was deleted")

// ErrKeyDeleted is the ErrDenied of a client whose access key no longer exists.
var ErrKeyDeleted = replica.Explain(ErrDenied, "the access key was deleted")

// Tenants is the cluster's tenants. Their table is part of the snapshot of ACLs, so that one decision sees one version
// of both.
type Tenants struct {
	deps     Deps
	acls     *ACLs
	onChange func()                           // constant once the broker starts
	stored   atomic.Pointer[map[string]int64] // bytes by tenant, at the latest measurement

	// Used by the task that follows the metadata only.
	announced    *tenant.Table
	usersVersion uint64
	measuring    bool
}

// Table returns the tenants without a lock. It may be milliseconds behind this broker's metadata.
func (ts *Tenants) Table() *tenant.Table { return ts.acls.snapshot().tenants }

// Current returns the tenants as of this broker's metadata.
func (ts *Tenants) Current() *tenant.Table { return ts.acls.refresh().tenants }

// OnChange sets a function that is called after tenants or users have changed. It must not block.
func (ts *Tenants) OnChange(f func()) { ts.onChange = f }

// follow calls onChange if the tenants or the users have changed, and starts measuring storage once a tenant has a
// limit on it. users is the version of the users in the entity table.
func (ts *Tenants) follow(table *tenant.Table, users uint64) {
	if users == ts.usersVersion && (table == ts.announced || len(table.Tenants) == 0) {
		return
	}
	ts.announced, ts.usersVersion = table, users
	if ts.onChange != nil {
		ts.onChange()
	}
	if !ts.measuring && slices.ContainsFunc(table.Tenants, limitsStorage) {
		ts.measuring = true
		ts.deps.Supervisor.Host.Go(ts.deps.Supervisor.Root, "broker.tenants.storage", ts.measure)
	}
}

func limitsStorage(t *tenant.Tenant) bool { return !t.Deleted && t.Limits[tenant.Storage] > 0 }

func (ts *Tenants) measure(sc *host.Scope) {
	for {
		stored := map[string]int64{}
		for _, t := range ts.Table().Tenants {
			if limitsStorage(t) {
				stored[t.Name] = ts.Usage(t.Namespace).Bytes()
			}
		}
		ts.stored.Store(&stored)
		if ts.deps.Supervisor.Host.Sleep(sc, storageInterval) != nil {
			return
		}
	}
}

// Usage is what a namespace holds.
type Usage struct {
	Topics, Partitions int64
	Uploaded           int64 // bytes of records in the object store
	Pending            int64 // bytes of records that only this broker's WAL has
}

// Bytes is what the storage limit counts.
func (u Usage) Bytes() int64 { return u.Uploaded + u.Pending }

// StoredBytes returns the bytes of a namespace's records in the object store.
func (ts *Tenants) StoredBytes(n tenant.Namespace) int64 { return ts.Usage(n).Uploaded }

// Usage returns what a namespace holds. It does no I/O, but visits the metadata of every object of the namespace.
func (ts *Tenants) Usage(n tenant.Namespace) (u Usage) {
	for _, t := range append(ts.topicsOf(n), ts.deps.Topics.InternalOf(n)...) {
		if !t.Internal {
			u.Topics++
			u.Partitions += int64(len(t.Partitions))
		}
		ends := make([]int64, len(t.Partitions))
		ts.deps.Member.Meta.Read(func(s *metadata.State) {
			topic, _ := s.Topic(t.ID) // it has no streams if it is gone
			for i, stream := range topic.Streams[:min(len(topic.Streams), len(ends))] {
				bytes, end := uploaded(s, stream)
				u.Uploaded += bytes
				ends[i] = end
			}
		})
		for i := range t.Partitions {
			if r := t.Partitions[i].Replica; r != nil && r.IsOpen() {
				for x := range r.Stream.Extents(max(ends[i], r.Stream.LogStart()), r.Stream.DurableEnd()) {
					u.Pending += x.Bytes
				}
			}
		}
	}
	return u
}

// uploaded returns the bytes of a stream in objects, and the offset after them. An object whose first records are
// deleted counts with the share of its offsets that are left.
func uploaded(s *metadata.State, stream uint64) (bytes, end int64) {
	outline, _ := s.Outline(stream)
	for _, c := range s.Coverages(stream, 0, math.MaxInt) {
		left := float64(c.End-max(c.Start, outline.LogStart)) / float64(c.End-c.Start)
		bytes += int64(float64(c.Bytes) * left)
		end = c.End
	}
	return bytes, end
}

// topicsOf returns the topics of a namespace, except those that are being deleted.
func (ts *Tenants) topicsOf(n tenant.Namespace) (topics []*replica.Topic) {
	all := ts.deps.Topics.All()
	first, _ := slices.BinarySearchFunc(all, string(n), func(t *replica.Topic, prefix string) int {
		return strings.Compare(t.Name, prefix)
	})
	for _, t := range all[first:] {
		if !n.Owns(t.Name) {
			break
		}
		if !t.Deleting {
			topics = append(topics, t)
		}
	}
	return topics
}

// Tenant returns the client's tenant with its current limits, or nil.
func (c *Client) Tenant() *tenant.Tenant {
	if c.Namespace == "" {
		return nil
	}
	return c.control.Tenants.Table().Find(c.Namespace.Name())
}

// CheckStanding returns ErrDenied if the client's user, access key or tenant was deleted, or its user has joined or
// left a tenant since it logged in. Nothing more may be done for such a client.
func (c *Client) CheckStanding() error {
	switch m := c.control.Tenants.Table().Member(c.Principal); {
	case c.stored && !c.control.Users.exists(c.User()):
		return ErrUserDeleted
	case c.key != "" && settingIndex(c.control.Users.Settings(c.User()), keySetting+c.key) < 0:
		return ErrKeyDeleted
	case !c.revoked(m):
		return nil
	case m.Namespace() != c.Namespace:
		return replica.Explain(ErrDenied, "the user's tenant has changed; connect again")
	}
	return replica.Explain(ErrDenied, fmt.Sprintf(
		"tenant %s was deleted; ask the operator to give the user to another with weir tenant add-user", c.Namespace.Name()))
}

func (c *Client) revoked(m tenant.Member) bool {
	return m.Namespace() != c.Namespace || m.Tenant != nil && m.Tenant.Deleted
}

// CheckStorage returns ErrTenantLimit while the client's tenant stores as much as it may. Ask before each write.
func (c *Client) CheckStorage() error {
	t := c.Tenant()
	if t == nil || !limitsStorage(t) {
		return nil
	}
	if stored := c.control.Tenants.stored.Load(); stored == nil || (*stored)[t.Name] < t.Limits[tenant.Storage] {
		return nil
	}
	return replica.Explain(ErrTenantLimit,
		t.Refusal(tenant.Storage, "bytes of storage", "delete or consume records, or lower their retention"))
}
