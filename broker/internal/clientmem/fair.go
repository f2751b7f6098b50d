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
		part = min(part, free-(free+s.pool.owners.held(s.key(0)))/(tenantFactor+1))
	}
	if s.member != 0 {
		part = min(part, free-(free+s.pool.owners.held(s.key(s.member)))/(memberFactor+1))
	}
	return part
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
