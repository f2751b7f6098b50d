package replica

import (
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/host"
)

// Sender names the client of an append. A nil *Sender stands for the brokers' own producers.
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

// producerReserve admits new producers once the ordinary room for them is full, so that the client that has filled it
// does not lock out the others. Producer state does not record its client, so nothing tells who has filled the room.
// Every client therefore gets the same small allowance, and the one that keeps bringing new producers soon exhausts it.
//
// It does no I/O and has no lock. The zero value is ready for use.
type producerReserve struct {
	began host.Time
	taken map[clientmem.Owner]int64 // since began
}

// take reports whether sender may add one more producer to a partition, and counts it.
func (r *producerReserve) take(now host.Time, sender *Sender, allowance int64) bool {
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
	for _, limit := range limits {
		if r.taken[limit.owner] >= limit.allowances*allowance {
			return false
		}
	}
	if r.taken == nil {
		r.began = now
		r.taken = map[clientmem.Owner]int64{}
	}
	for _, limit := range limits {
		r.taken[limit.owner]++
	}
	return true
}

// renew restores the allowances after an expiration, by when the first producers that they admitted can expire.
func (r *producerReserve) renew(now host.Time, expiration time.Duration) {
	if now.Sub(r.began) >= expiration {
		r.taken = nil
	}
}
