package routing

import (
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/internal/host"
)

const (
	interestCapacityMin = 256
	// keyWireBytes is what it costs to send a key again.
	keyWireBytes = 10
)

// Interest is the set of filters of one broker's subscribers, as its tails register them with the leaders. Within a
// generation, keys are only added, so a leader that has the first n of them needs only the rest. Unused keys are
// dropped by starting a new generation; until then they only select too many records, which is safe (rule 95). Its
// user, the hub, serializes the calls.
type Interest struct {
	newID   func() []byte
	uses    map[Key]keyUse
	current Registration
	unused  int // keys of the generation that no subscription uses
	wasted  int // bytes that were read for nobody while there were unused keys
}

type keyUse struct {
	count int
	since uint64 // the version that added it
}

// Registration is an Interest at one moment. It is immutable.
type Registration struct {
	Version uint64

	id       [16]byte // of its generation
	capacity int
	keys     []Key
}

// NewInterest returns an empty Interest. newID returns 16 random bytes.
func NewInterest(newID func() []byte) *Interest {
	in := &Interest{newID: newID, uses: map[Key]keyUse{}}
	in.regenerate()
	return in
}

// Add counts a use of a key, and returns the version from which on registrations have it.
func (in *Interest) Add(k Key) (version uint64) {
	use, known := in.uses[k]
	if !known {
		if len(in.current.keys) == in.current.capacity {
			in.regenerate()
		}
		in.current.Version++
		in.current.keys = append(in.current.keys, k)
		use.since = in.current.Version
	} else if use.count == 0 {
		in.unused--
	}
	use.count++
	in.uses[k] = use
	return use.since
}

// Remove undoes Add.
func (in *Interest) Remove(k Key) {
	use := in.uses[k]
	use.count--
	in.uses[k] = use
	if use.count == 0 {
		in.unused++
	}
}

// Waste counts the bytes of a record that matched no subscription. Once such bytes have cost as much as registering all
// keys again would, it starts a new generation without the unused keys.
func (in *Interest) Waste(bytes int) {
	if in.unused == 0 {
		return
	}
	in.wasted += bytes
	if in.wasted >= keyWireBytes*in.current.capacity {
		in.regenerate()
	}
}

// Registration returns the current keys.
func (in *Interest) Registration() Registration { return in.current }

func (in *Interest) regenerate() {
	var kept []Key
	for _, k := range in.current.keys {
		if in.uses[k].count > 0 {
			kept = append(kept, k)
		} else {
			delete(in.uses, k)
		}
	}
	in.current.keys, in.current.capacity = kept, max(interestCapacityMin, 2*len(kept))
	copy(in.current.id[:], in.newID())
	in.unused, in.wasted = 0, 0
}

// selection is a leader's copy of a generation of an Interest, or the keys of one request.
type selection struct {
	usedAt host.Time // guarded by Router.mu

	mu    host.Mutex // guards the fields below
	set   keySet
	known int // how many keys of the generation it has
}

func newSelection(h host.Host, capacity int) *selection {
	s := &selection{set: keySet{keys: newBloom(capacity)}}
	s.mu.Init(h)
	return s
}

func (s *selection) bytes() int64 { return 8 * int64(len(s.set.keys)) }

// extend adds keys, which follow the first skipped keys of the generation. It adds nothing if it lacks some of those,
// as a new leader does. It returns how many keys it has, so that the reader can send the rest.
func (s *selection) extend(skipped int, keys []Key) (known int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if skipped <= s.known {
		s.set.add(keys)
		s.known = max(s.known, skipped+len(keys))
	}
	return s.known
}

// collect appends the chunk's records that may match to a response, from into.Next on, until room bytes are used up. It
// advances into.Next, and returns the room that is left.
func (s *selection) collect(into *forward.Fetched, c *chunk, room int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := c.find(into.Next); i < len(c.records); i++ {
		if !s.set.mayMatch(&c.levels[i]) {
			continue
		}
		r := &c.records[i]
		if room <= 0 {
			into.Next = r.Offset
			return room
		}
		into.Records = append(into.Records, *r)
		room -= SizeOf(r)
	}
	into.Next = c.to
	return room
}
