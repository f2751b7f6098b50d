package health

import (
	"fmt"
	"slices"
)

// DNSFailing is the cause of a node that cannot resolve names that it uses.
const DNSFailing Cause = "dns_failing"

// WithDNS adds a number of names that fail to resolve to a report. They are an outage only while the quorum or the
// store is out of reach, because cached addresses usually keep a node working.
func WithDNS(r Report, unresolved int) Report {
	if unresolved == 0 {
		return r
	}
	r.Problems = append(slices.Clip(r.Problems), Problem{
		Cause:   DNSFailing,
		Message: fmt.Sprintf("DNS cannot resolve %d name(s); the node uses the addresses it knows, see the log", unresolved),
		Outage:  r.Has(NoQuorum) || r.Has(NoLease) || r.Has(StoreUnreachable) || r.Has(WALStoreUnreachable),
	})
	return r
}
