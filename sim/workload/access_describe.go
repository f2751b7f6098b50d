package workload

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/sim/check"
)

// describe records what a broker lists for a filter, and reports whether the request succeeded.
func (k *accessClient) describe(c *brokerConn, filter check.AccessFilter) bool {
	resp, visit := k.exchange(c, k.anyVersion(describeRequest(filter), 0))
	l := check.AccessListing{Visit: visit, Filter: filter}
	var code int16
	switch resp := resp.(type) {
	case *kmsg.DescribeACLsResponse:
		code, l.Entries = resp.ErrorCode, describedACLs(resp)
	case *kmsg.DescribeClientQuotasResponse:
		code, l.Entries = resp.ErrorCode, describedQuotas(resp)
	case *kmsg.DescribeUserSCRAMCredentialsResponse:
		code, l.Entries = resp.ErrorCode, describedCredentials(resp)
	default:
		return false
	}
	k.decided(c, visit, resp, code)
	if !k.expect(resp, code, check.ClusterDenied) {
		return false
	}
	if filter.Table != check.Users || filter.User != "" {
		k.history.Listings = append(k.history.Listings, l)
		return true
	}
	// A broker reads each user at its own time.
	entries := map[string][]check.AccessEntry{}
	for _, e := range l.Entries {
		entries[e.User] = append(entries[e.User], e)
	}
	for _, user := range append(firstCredentials(), []check.AccessEntry{{AccessKey: credentialKey(bootstrapUser, "")}}) {
		l.Filter.User, l.Entries = user[0].User, entries[user[0].User]
		k.history.Listings = append(k.history.Listings, l)
	}
	return true
}

func describeRequest(filter check.AccessFilter) kmsg.Request {
	switch filter.Table {
	case check.ACLs:
		f := wireACLFilter(filter.ACL)
		return &kmsg.DescribeACLsRequest{
			ResourceType: f.ResourceType, ResourceName: f.ResourceName, ResourcePatternType: f.ResourcePatternType,
			Principal: f.Principal, Host: f.Host, Operation: f.Operation, PermissionType: f.PermissionType,
		}
	case check.Users:
		req := &kmsg.DescribeUserSCRAMCredentialsRequest{}
		if filter.User != "" {
			req.Users = []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: filter.User}}
		}
		return req
	}
	req := &kmsg.DescribeClientQuotasRequest{Strict: filter.Strict}
	for _, part := range entityParts(filter.AccessKey) {
		c := kmsg.DescribeClientQuotasRequestComponent{EntityType: part.kind}
		switch part.name {
		case check.DefaultEntity:
			c.MatchType = kmsg.QuotasMatchTypeDefault
		case check.AnyEntity:
			c.MatchType = kmsg.QuotasMatchTypeAny
		default:
			c.MatchType, c.Match = kmsg.QuotasMatchTypeExact, &part.name
		}
		req.Components = append(req.Components, c)
	}
	return req
}

func describedACLs(resp *kmsg.DescribeACLsResponse) (entries []check.AccessEntry) {
	for _, r := range resp.Resources {
		for _, b := range r.ACLs {
			entries = append(entries, aclEntry(check.ACL{
				Resource: check.ResourceType(r.ResourceType), Pattern: check.PatternType(r.ResourcePatternType),
				Name: r.ResourceName, Principal: b.Principal, Host: b.Host,
				Operation: check.ACLOperation(b.Operation), Permission: check.Permission(b.PermissionType),
			}))
		}
	}
	return entries
}

func describedQuotas(resp *kmsg.DescribeClientQuotasResponse) (entries []check.AccessEntry) {
	for _, e := range resp.Entries {
		names := map[string]string{}
		for _, part := range e.Entity {
			names[part.Type] = *cmp.Or(part.Name, new(check.DefaultEntity))
		}
		for _, v := range e.Values {
			entries = append(entries, quotaEntry(names["user"], names["client-id"], v.Key, v.Value))
		}
	}
	return entries
}

func describedCredentials(resp *kmsg.DescribeUserSCRAMCredentialsResponse) (entries []check.AccessEntry) {
	for _, r := range resp.Results {
		for _, info := range r.CredentialInfos {
			mechanism := map[int8]string{1: check.ScramSHA256, 2: check.ScramSHA512}[info.Mechanism]
			entries = append(entries, check.AccessEntry{
				AccessKey: credentialKey(r.User, mechanism), Value: float64(info.Iterations - iterationsBase),
			})
		}
	}
	return entries
}
