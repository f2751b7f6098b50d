package coordinator

import (
	"log/slog"
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/clientmem"
)

// User is a kind of state that draws on Memory.
type User int

// The users of Memory.
const (
	GroupState User = iota
	TransactionState
	ShareState
	SessionState // of MQTT
	users
)

// Memory is the heap budget that all coordinators of a broker share, so that clients cannot exhaust the broker's memory
// by creating groups, transactional ids or sessions. Each partition reports its use through an Account, and asks that
// for room before it grows. Any task may use Memory; its counters are atomic.
//
// New groups and producers ("newcomers") may fill seven eighths of it. The rest lets the existing ones go on. State
// that is loaded after a move or a failover is never refused, even if it exceeds the limit.
type Memory struct {
	share clientmem.Share
	used  [users]atomic.Int64
	// inherited is the use when a partition was last loaded or newcomers last had room, or the lowest use since then.
	// Existing state may grow by an eighth of the limit beyond it, even if that exceeds the limit, which falls as other
	// client state grows.
	inherited atomic.Int64
}

// NewMemory returns a budget within a share of the client memory.
func NewMemory(share clientmem.Share) *Memory { return &Memory{share: share} }

// Used returns the estimated bytes in use.
func (m *Memory) Used() (n int64) {
	for i := range m.used {
		n += m.used[i].Load()
	}
	return n
}

// Limit returns the bytes that all coordinators may hold now.
func (m *Memory) Limit() int64 { return m.share.Limit() }

// Full reports whether the room for newcomers is used up, except for a remainder that a large one may not fit into.
func (m *Memory) Full() bool {
	limit := m.share.Limit()
	return limit-limit/8-m.Used() < limit/64
}

// WarnFull logs that something was refused, and what holds the memory.
func (m *Memory) WarnFull(log *slog.Logger, refused string) {
	log.Warn("coordinator memory is full: raise --memory, delete unused groups, or reuse transactional ids",
		"refused", refused, "limit", m.share.Limit(), "group_bytes", m.used[GroupState].Load(),
		"transaction_bytes", m.used[TransactionState].Load(), "share_bytes", m.used[ShareState].Load(),
		"mqtt_bytes", m.used[SessionState].Load())
}

// Account returns an empty account.
func (m *Memory) Account(user User) Account { return Account{memory: m, user: user} }

// Account is what one partition holds of Memory. Its owner serializes the calls, and ends with Set(0).
type Account struct {
	memory *Memory
	user   User
	held   int64
	census
}

// Set records how many bytes the account's owner holds now.
func (a *Account) Set(bytes int) {
	m := a.memory
	m.used[a.user].Add(int64(bytes) - a.held)
	m.share.Add(withReserve(int64(bytes)) - withReserve(a.held))
	a.churn += distance(int64(bytes), a.held)
	a.held = int64(bytes)
	a.recountIfStale()
	inherited := m.inherited.Load()
	if used := m.Used(); used < inherited || withReserve(used) <= m.share.Limit() {
		m.inherited.CompareAndSwap(inherited, used)
	}
}

// withReserve adds the room for growth, so that other client state does not take it.
func withReserve(bytes int64) int64 { return bytes + bytes/7 }

// Load is Set for state that was read from storage.
func (a *Account) Load(bytes int) {
	a.Set(bytes)
	a.recount()
	a.memory.inherited.Store(a.memory.Used())
}

// Free returns how many more bytes the owner may take for newcomers, and for the growth of existing state. Each user
// can get a sixteenth of the limit whatever the others hold, so that a flood of groups does not stop transactions.
func (a *Account) Free() (newcomers, growth int) {
	m := a.memory
	limit := m.share.Limit()
	used, own, reserve := m.Used(), m.used[a.user].Load(), limit/8
	newcomers = int(max(0, limit-reserve-used, limit/16-own))
	growth = int(max(0, max(limit, m.inherited.Load()+reserve)-used, reserve-own))
	return newcomers, growth
}

// For returns the share through which state is attributed to its owners, and their fair part of Free is found.
func (a *Account) For(tenant, member clientmem.Owner) clientmem.Share {
	return a.memory.share.For(tenant, member)
}
