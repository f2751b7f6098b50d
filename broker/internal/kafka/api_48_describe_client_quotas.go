package kafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/internal/host"
)

// DescribeClientQuotas (key 48), v0–1.
//
// Behavior: returns the entities that match every component of the filter; with strict, only those without further
// parts. A filter for IP addresses is valid and matches nothing.
func handleDescribeClientQuotas(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.DescribeClientQuotasRequest)
	resp := req.ResponseKind().(*kmsg.DescribeClientQuotasResponse)
	filter, code, text := parseQuotaFilter(req.Components)
	if code != codeNone {
		resp.ErrorCode, resp.ErrorMessage = int16(code), &text
		return encode(c, resp), nil
	}
	_ = s.Topics.CatchUp(sc)                                  // without a quorum, the local metadata will do
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{} // null is for errors
	table := s.access.Quotas.Table()
	if err := c.reserve(len(table.Entities) * 2 * entryBytes); err != nil {
		return reply{}, err
	}
	for _, e := range table.Entities {
		if filter.matches(e, req.Strict) {
			resp.Entries = append(resp.Entries, describedQuota(e, table.Rates[e]))
		}
	}
	return encode(c, resp), nil
}

// quotaFilter holds the components of a filter by entity type.
type quotaFilter map[string]kmsg.DescribeClientQuotasRequestComponent

func parseQuotaFilter(components []kmsg.DescribeClientQuotasRequestComponent) (quotaFilter, Code, string) {
	filter := quotaFilter{}
	for _, c := range components {
		_, repeated := filter[c.EntityType]
		switch {
		case c.EntityType == "" || repeated:
			return nil, codeInvalidRequest, fmt.Sprintf("entity type %.100q is empty or given twice", c.EntityType)
		case c.EntityType != quota.TypeUser && c.EntityType != quota.TypeClientID && c.EntityType != quota.TypeIP:
			return nil, codeUnsupportedVersion, fmt.Sprintf("unknown entity type %.100q; use user or client-id", c.EntityType)
		case c.MatchType < kmsg.QuotasMatchTypeExact || c.MatchType > kmsg.QuotasMatchTypeAny:
			return nil, codeInvalidRequest, fmt.Sprintf("unknown match type %d", c.MatchType)
		case (c.MatchType == kmsg.QuotasMatchTypeExact) != (c.Match != nil):
			return nil, codeInvalidRequest, "an exact match needs a name, and other match types must have none"
		}
		filter[c.EntityType] = c
	}
	if _, ip := filter[quota.TypeIP]; ip && len(filter) > 1 {
		return nil, codeInvalidRequest, "a filter cannot combine ip with user or client-id"
	}
	return filter, codeNone, ""
}

func (f quotaFilter) matches(e quota.Entity, strict bool) bool {
	matched := 0
	for entityType, name := range e.Parts {
		c, given := f[entityType]
		switch {
		case !given && strict:
			return false
		case !given:
		case c.MatchType == kmsg.QuotasMatchTypeAny,
			name == quota.NameOf(c.Match) && (c.Match == nil || *c.Match != ""): // "" does not name the default
			matched++
		}
	}
	return matched == len(f)
}

func describedQuota(e quota.Entity, rates quota.Rates) (entry kmsg.DescribeClientQuotasResponseEntry) {
	for entityType, name := range e.Parts {
		entry.Entity = append(entry.Entity,
			kmsg.DescribeClientQuotasResponseEntryEntity{Type: entityType, Name: name.Nullable()})
	}
	for k := range quota.Kinds {
		if rates[k] > 0 {
			entry.Values = append(entry.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: k.String(), Value: rates[k]})
		}
	}
	return entry
}
