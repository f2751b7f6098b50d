package transfer

import "github.com/weirmq/weir/internal/host"

// state says where the bytes of a Hold count.
type state uint8

const (
	admitted state = iota
	overdrawn
	forced
)

// Hold is the memory of one transfer. One task uses it at a time, and may use it again after Release. A task must not
// wait with one Hold while it has another of the same Budget, which might have the overdraft.
type Hold struct {
	budget *Budget
	owner  string
	peer   *Peer

	bytes int64
	state state
	index int // in Budget.holds
}

// NewHold returns an empty Hold that counts for an owner, such as a tenant. peer is nil if the broker sets the pace.
func (b *Budget) NewHold(owner string, peer *Peer) *Hold {
	if peer == nil {
		peer = &Peer{}
	}
	return &Hold{budget: b, owner: owner, peer: peer}
}

// Bytes returns what it holds. A nil Hold holds nothing.
func (h *Hold) Bytes() int {
	if h == nil {
		return 0
	}
	return int(h.bytes)
}

// Resize waits until it holds so many bytes, of a transfer that may grow to total. Shrinking never waits. It fails with
// ErrNoRoom, and keeps what it had, when sc ends or at until, unless that is 0.
func (h *Hold) Resize(sc *host.Scope, until host.Time, bytes, total int) error {
	if bytes == h.Bytes() {
		return nil
	}
	b := h.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.resize(h, int64(bytes), int64(total)) {
		return nil
	}
	return b.await(sc, until, &waiter{hold: h, bytes: int64(bytes), total: int64(total)})
}

// TryResize is Resize without a wait.
func (h *Hold) TryResize(bytes int) bool {
	if bytes == h.Bytes() {
		return true
	}
	h.budget.mu.Lock()
	defer h.budget.mu.Unlock()
	return h.budget.resize(h, int64(bytes), int64(bytes))
}

// Force makes it hold so many bytes even without room. It is for memory that exists already, such as leased messages
// that another Hold has admitted: waiting would free nothing, whereas counting them holds back the next.
func (h *Hold) Force(bytes int) {
	if bytes <= h.Bytes() {
		h.TryResize(bytes)
		return
	}
	b := h.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	b.set(h, int64(bytes), forced)
	b.grant()
	if b.forced > b.size {
		b.evictStalled(b.h.Now())
	}
}

// Release gives everything back. The Hold may be nil or empty.
func (h *Hold) Release() { h.TryResize(0) }
