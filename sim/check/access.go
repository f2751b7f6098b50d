package check

import "slices"

// The violations of access control.
const (
	WrongLogin    ViolationKind = "WrongLogin"    // a login contradicts the stored credentials
	WrongDecision ViolationKind = "WrongDecision" // a request was allowed or denied against the ACLs
	DeniedEffect  ViolationKind = "DeniedEffect"  // a denied request took effect
	WrongListing  ViolationKind = "WrongListing"  // described users, ACLs or quotas contradict the changes
	WrongThrottle ViolationKind = "WrongThrottle" // a throttle time or a response size contradicts the quotas
	NotMuted      ViolationKind = "NotMuted"      // the broker served a connection that it had to mute
)

// The work of access control.
const (
	WorkLoginsAccepted  = "logins accepted"
	WorkLoginsRefused   = "logins refused"
	WorkRequestsAllowed = "requests allowed by ACLs"
	WorkRequestsDenied  = "requests denied by ACLs"
	WorkAccessListings  = "listings of users, ACLs and quotas"
	WorkThrottled       = "requests throttled"
	WorkMuted           = "requests held back by a throttle"
)

// AccessHistory is what administrators and authenticated clients did. No two of its events have the same time.
type AccessHistory struct {
	Standalone   bool `json:"standalone,omitempty"`
	AllowIfNoACL bool `json:"allow_if_no_acl,omitempty"`
	// FaultyClocks says that the monotonic clock of a broker may have stopped, or run up to half as fast again.
	FaultyClocks bool `json:"faulty_clocks,omitempty"`
	// Bootstrap is the user who may log in with BootstrapPassword while no credential is stored for that name.
	Bootstrap string `json:"bootstrap,omitempty"`

	Changes   []AccessChange   `json:"changes,omitempty"`
	Syncs     []AccessSync     `json:"syncs,omitempty"`
	Listings  []AccessListing  `json:"listings,omitempty"`
	Logins    []Login          `json:"logins,omitempty"`
	Decisions []Decision       `json:"decisions,omitempty"`
	Metered   []MeteredRequest `json:"metered,omitempty"`
}

// AccessTable is the kind of an AccessKey. A broker may see the tables at different times.
type AccessTable string

// The tables.
const (
	Users  AccessTable = "users"
	ACLs   AccessTable = "acls"
	Quotas AccessTable = "quotas"
)

// AccessKey names an ACL, a user's credential for one mechanism, or one quota of an entity.
type AccessKey struct {
	Table    AccessTable `json:"table"`
	ACL      ACL         `json:"acl,omitzero"`
	User     string      `json:"user,omitempty"`
	ClientID string      `json:"client_id,omitempty"`
	Name     string      `json:"name,omitempty"` // of the mechanism or the quota
}

// AccessEntry is a key with its value: 1 for an ACL, the number of a password, or a rate. 0 is absent.
type AccessEntry struct {
	AccessKey
	Value float64 `json:"value"`
}

// AccessFilter selects keys of one table. An empty field matches every key.
type AccessFilter struct {
	AccessKey
	Strict bool `json:"strict,omitempty"` // an empty User or ClientID matches only quota entities without that part
}

// Special values of User and ClientID.
const (
	DefaultEntity = "<default>"
	AnyEntity     = "<any>" // in a filter: the default or any name
)

// Visit is when a client waited for which broker.
type Visit struct {
	Broker string `json:"broker"`
	Call   int64  `json:"call"`
	Return int64  `json:"return"`
}

// AccessChange is a change to one table that was acknowledged or has an unknown outcome. Refused changes are not
// recorded, so that nothing explains an effect of theirs.
type AccessChange struct {
	Visit
	Table   AccessTable   `json:"table"`
	Writes  []AccessEntry `json:"writes,omitempty"`
	Deletes *AccessFilter `json:"deletes,omitempty"`
	Acked   bool          `json:"acked,omitempty"`
}

// AccessSync says that from At on, a broker has every change that was acknowledged before Since.
type AccessSync struct {
	Broker  string `json:"broker"`
	Since   int64  `json:"since"`
	At      int64  `json:"at"`
	Restart bool   `json:"restart,omitempty"` // a new process, or a fenced broker's successor, started at At
}

// AccessListing is the entries that a broker listed for a filter.
type AccessListing struct {
	Visit
	Filter  AccessFilter  `json:"filter"`
	Entries []AccessEntry `json:"entries,omitempty"`
}

// The SASL mechanisms.
const (
	Plain       = "PLAIN"
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
)

// BootstrapPassword is the number of a password that is never stored.
const BootstrapPassword = 4

// Login is a SASL exchange that the broker accepted or refused.
type Login struct {
	Visit
	User      string `json:"user"`
	Mechanism string `json:"mechanism"`
	Password  int    `json:"password"`
	Accepted  bool   `json:"accepted,omitempty"`
}

func (f *AccessFilter) matches(k *AccessKey) bool {
	part := func(want, got string) bool {
		if want == "" {
			return !f.Strict || got == ""
		}
		return want == got || want == AnyEntity && got != ""
	}
	return f.ACL.selects(&k.ACL) && part(f.User, k.User) && part(f.ClientID, k.ClientID) &&
		(f.Name == "" || f.Name == k.Name)
}

// checkAccess requires that each response agrees with a state of the tables that its broker may have had.
func checkAccess(h *History, v *Verdict) {
	a := h.Features.Access
	tables := map[AccessTable]*timeline{}
	for _, table := range []AccessTable{Users, ACLs, Quotas} {
		tables[table] = newTimeline(a, table)
	}
	for _, l := range a.Listings {
		v.Work.Add(WorkAccessListings, 1)
		observe(tables[l.Filter.Table], l.Visit, WrongListing, l, l.agrees)
	}
	for _, l := range a.Logins {
		v.Work.Add(either(l.Accepted, WorkLoginsAccepted, WorkLoginsRefused), 1)
		observe(tables[Users], l.Visit, WrongLogin, l, func(s accessState) bool { return l.agrees(s, a.Bootstrap) })
	}
	for _, d := range a.Decisions {
		v.Work.Add(either(d.Denial == 0, WorkRequestsAllowed, WorkRequestsDenied), 1)
		observe(tables[ACLs], d.Visit, WrongDecision, d, func(s accessState) bool {
			return d.agrees(authorizer{s, a.AllowIfNoACL, d.User, d.Host})
		})
		stored := func(r Durable) bool { return r.Value == d.Value }
		if d.Denial != 0 && (d.Applied || d.Value != 0 && slices.ContainsFunc(h.DurableAt, stored)) {
			v.add(DeniedEffect, Partition{}, nil, "the denied request %+v took effect", d)
		}
	}
	for _, table := range []AccessTable{Users, ACLs, Quotas} {
		tables[table].judge(v)
	}
	checkThrottles(a, tables[Quotas], v)
}

func either[T any](first bool, a, b T) T {
	if first {
		return a
	}
	return b
}

func (l *AccessListing) agrees(s accessState) bool {
	listed := map[AccessKey]bool{}
	for _, e := range l.Entries {
		if listed[e.AccessKey] || e.Value == 0 || !l.Filter.matches(&e.AccessKey) || !s.may(e.AccessKey, e.Value) {
			return false
		}
		listed[e.AccessKey] = true
	}
	return !slices.ContainsFunc(s.keys, func(k AccessKey) bool {
		return l.Filter.matches(&k) && !listed[k] && !s.may(k, 0)
	})
}

func (l *Login) agrees(s accessState, bootstrap string) bool {
	for _, sha256 := range s.values(AccessKey{Table: Users, User: l.User, Name: ScramSHA256}) {
		for _, sha512 := range s.values(AccessKey{Table: Users, User: l.User, Name: ScramSHA512}) {
			valid := sha256
			switch {
			case sha256 == 0 && sha512 == 0 && l.User == bootstrap:
				valid = BootstrapPassword
			case l.Mechanism == ScramSHA512, l.Mechanism == Plain && sha256 == 0:
				valid = sha512
			}
			if l.Accepted == (valid == float64(l.Password)) {
				return true
			}
		}
	}
	return false
}

func accessFalsifications() []Falsification {
	on := func(change func(*AccessHistory) bool) func(*History) bool {
		return func(h *History) bool { return h.Features.Access != nil && change(h.Features.Access) }
	}
	return []Falsification{
		{"a password that was never stored logs in", WrongLogin, on(func(a *AccessHistory) bool {
			return changeFirst(a.Logins, func(l *Login) bool { return l.Accepted }, func(l *Login) { l.Password = -1 })
		})},
		{"a broker forgets its ACLs", WrongListing, on(func(a *AccessHistory) bool {
			return changeFirst(a.Listings,
				func(l *AccessListing) bool { return isReadBack(a, l) && l.Filter.Table == ACLs },
				func(l *AccessListing) { l.Entries = nil })
		})},
		{"a broker allows what an ACL denies", WrongDecision, on(func(a *AccessHistory) bool {
			return changeFirst(a.Decisions,
				func(d *Decision) bool { return d.TransactionalID == DeniedMarker }, func(d *Decision) { d.Denial = 0 })
		})},
		{"a denied request takes effect", DeniedEffect, on(func(a *AccessHistory) bool {
			return changeFirst(a.Decisions, func(d *Decision) bool { return d.Denial != 0 },
				func(d *Decision) { d.Applied = true })
		})},
		{"a client far over its quota is not throttled", WrongThrottle, on(func(a *AccessHistory) bool {
			// All of them, because the quota of a single request can be uncertain after a change without a response.
			changed := false
			for i := range a.Metered {
				if m := &a.Metered[i]; m.User == ThrottledUser && m.Throttle > 0 {
					m.Throttle = 0
					changed = true
				}
			}
			return changed
		})},
	}
}

// What the workload uses only after the faults, so that its state is certain.
const (
	DeniedMarker  = "marker-denied" // a transactional id that an ACL denies
	ThrottledUser = "erin"
)

// isReadBack reports whether a listing of a whole table followed a sync that was no restart.
func isReadBack(a *AccessHistory, l *AccessListing) bool {
	return l.Filter.ACL == ACL{} && slices.ContainsFunc(a.Syncs, func(s AccessSync) bool {
		return !s.Restart && s.Broker == l.Broker && s.At < l.Call
	})
}

func changeFirst[E any](list []E, fits func(*E) bool, change func(*E)) bool {
	for i := range list {
		if fits(&list[i]) {
			change(&list[i])
			return true
		}
	}
	return false
}
