package clientmem

import "sync/atomic"

// An owner may hold so many times what it leaves free. One alone gets most of a kind's memory, the heaviest is always
// refused first, and owners that compete converge on equal parts. A tenant's factor is above that of its members, so
// that a heavy member leaves room for the others of its tenant.
const (
	memberFactor = 7
	tenantFactor = 15
)

// Owner is the hash of the name of a tenant, or of a user, client, topic or queue. The zero value is nobody.
type Owner uint32

// OwnerOf returns the owner of that name, which is nobody for the empty one.
func OwnerOf[S ~string](name S) Owner {
	if name == "" {
		return 0
	}
	h := Owner(2166136261) // FNV-1a, which hash/fnv cannot compute of a string without allocating
	for i := range len(name) {
		h = (h ^ Owner(name[i])) * 16777619
	}
	return max(h, 1)
}

// For returns the share as one member of a tenant uses it. Either may be nobody. Bytes must be given back for the same
// owners.
func (s Share) For(tenant, member Owner) Share {
	s.tenant, s.member = tenant, member
	return s
}

// Attribute counts bytes for the owners only. It is for state whose total the kind counts in another way.
func (s Share) Attribute(bytes int64) {
	if s.pool == nil {
		return
	}
	if s.tenant != 0 {
		s.pool.owners.add(s.key(0), bytes)
	}
	if s.member != 0 {
		s.pool.owners.add(s.key(s.member), bytes)
	}
}

// FairPart returns how many of so many free bytes the owners may take. It is negative if they hold too much.
func (s Share) FairPart(free int64) int64 {
	part := free
	if s.pool == nil {
		return part
	}
	if s.tenant != 0 {
		part = min(part, TenantPart(free, s.pool.owners.held(s.key(0))))
	}
	if s.member != 0 {
		part = min(part, free-(free+s.pool.owners.held(s.key(s.member)))/(memberFactor+1))
	}
	return part
}

// TenantPart returns how many of so many free units a tenant may take, which holds some already.
func TenantPart(free, held int64) int64 { return free - (free+held)/(tenantFactor+1) }

// Held returns the bytes of the heavier of the owners.
func (s Share) Held() (bytes int64) {
	if s.pool != nil && s.tenant != 0 {
		bytes = s.pool.owners.held(s.key(0))
	}
	if s.pool != nil && s.member != 0 {
		bytes = max(bytes, s.pool.owners.held(s.key(s.member)))
	}
	return bytes
}

// FitsLeaving is Fits for a use that must leave 1/part of the kind's limit to its other uses.
func (s Share) FitsLeaving(part, bytes int64) bool {
	if s.pool == nil {
		return true
	}
	limit := s.Limit()
	return bytes <= s.FairPart(limit-limit/part-s.pool.used[s.kind].Load())
}

// In 16ths of the pool: what a light owner holds at most, and how far each sort of owner may overdraw it. Between the
// two overdrafts lie the 3/16 that connections take without asking, so a heavy owner cannot use up the second.
const lightPart, heavyOverdraft, lightOverdraft = 1, 1, 5

// Admits is Fits for bytes whose refusal ends a connection. Light owners may overdraw the pool. So may heavy ones, by
// less, for the basic needs of a connection.
func (s Share) Admits(bytes int64, basic bool) bool {
	if s.Fits(bytes) {
		return true
	}
	unit := s.pool.size / 16
	overdraft := s.pool.used[s.kind].Load() + bytes - s.Limit()
	if s.Held()+bytes <= lightPart*unit {
		return basic || overdraft <= lightOverdraft*unit
	}
	return basic && overdraft <= heavyOverdraft*unit
}

func (s Share) key(member Owner) uint64 {
	const golden = 0x9e3779b97f4a7c15
	h := (uint64(s.tenant)<<32 | uint64(member)) * golden
	h = (h ^ h>>32 + uint64(s.kind)) * golden
	return h ^ h>>32
}

const sketchWidth = 2048

// sketch is a count-min sketch of the bytes of each owner, so that owners need no lock and no memory of their own. It
// mistakes a light owner for a heavy one only if they collide in every row.
type sketch [3][sketchWidth]atomic.Int64

func (s *sketch) add(key uint64, bytes int64) {
	for row := range s {
		s[row][key%sketchWidth].Add(bytes)
		key /= sketchWidth
	}
}

func (s *sketch) held(key uint64) int64 {
	least := int64(unlimited)
	for row := range s {
		least = min(least, s[row][key%sketchWidth].Load())
		key /= sketchWidth
	}
	return least
}
