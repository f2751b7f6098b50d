package replica

import (
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/internal/host"
)

// Sender names the client of a request. A nil *Sender stands for the brokers' own producers.
type Sender struct{ Principal, Host, ClientID string }

func (s *Sender) String() string {
	if s == nil {
		return "a broker"
	}
	return fmt.Sprintf("client %.64q of %.64s at %s", s.ClientID, s.Principal, s.Host)
}

// application returns the client id without the words that have a digit. Those tell the instances of one application
// apart, as in Flink's "producer-sink-3-1207".
func (s *Sender) application() string {
	var name strings.Builder
	separates := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	for word := range strings.FieldsFuncSeq(s.ClientID, separates) {
		if !strings.ContainsFunc(word, unicode.IsDigit) {
			name.WriteString(word)
		}
	}
	return name.String()
}

// In allowances, of which one application on one host has one: what the reserve gives to all applications of a host,
// to an application on all hosts, and in all.
const hostAllowances, applicationAllowances, reserveAllowances = 4, 4, 16

const (
	// refusalReportedFor is how long health reports a refusal. It outlasts the restart of a job that the refusal failed.
	refusalReportedFor = 5 * time.Minute
	refusalNotedEvery  = time.Minute
)

// ClientReserve admits new producers or transactional ids once the ordinary room for them is full, so that the client
// that has filled it does not lock out the others. Their state does not record its client, so nothing tells who has
// filled the room. Every client therefore gets the same small allowance, and the one that keeps coming soon exhausts
// it.
//
// Any task may use it, under any lock.
type ClientReserve struct {
	h host.Host

	mu    host.Mutex // guards the fields below
	began host.Time
	taken map[clientmem.Owner]int64 // since began

	refusal            string
	notedAt, refusedAt host.Time
}

// Init must precede any other call.
func (r *ClientReserve) Init(h host.Host) {
	r.h = h
	r.mu.Init(h)
}

// Take reports whether sender may have so many more units of a reserve of the given size, and counts them.
func (r *ClientReserve) Take(sender *Sender, units, size int64) bool {
	if sender == nil {
		sender = &Sender{}
	}
	machine := sender.Principal + "\x00" + sender.Host
	application := "\x00\x00" + sender.application()
	limits := [...]struct {
		owner      clientmem.Owner
		allowances int64
	}{
		{clientmem.OwnerOf(machine + application), 1},
		{clientmem.OwnerOf(machine), hostAllowances}, // or a client with random ids would take everything
		{clientmem.OwnerOf(sender.Principal + application), applicationAllowances},
		{0, reserveAllowances},
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, limit := range limits {
		if r.taken[limit.owner]+units > size/reserveAllowances*limit.allowances {
			return false
		}
	}
	if r.taken == nil {
		r.began = r.h.Now()
		r.taken = map[clientmem.Owner]int64{}
	}
	for _, limit := range limits {
		r.taken[limit.owner] += units
	}
	return true
}

// Renew restores the allowances after an expiration, by when the first state that they admitted can expire.
func (r *ClientReserve) Renew(expiration time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.h.Now().Sub(r.began) >= expiration {
		r.taken = nil
	}
}

// NoteRefusal records a refusal for health. It describes at most one a minute, and reports whether this is one.
func (r *ClientReserve) NoteRefusal(describe func() string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refusedAt = r.h.Now()
	if r.refusal != "" && r.refusedAt.Sub(r.notedAt) < refusalNotedEvery {
		return false
	}
	r.notedAt = r.refusedAt
	r.refusal = describe()
	return true
}

// Refusal describes a recent refusal. It is empty if there is none.
func (r *ClientReserve) Refusal() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.h.Now().Sub(r.refusedAt) >= refusalReportedFor {
		return ""
	}
	return r.refusal
}
