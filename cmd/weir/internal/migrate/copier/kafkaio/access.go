package kafkaio

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/kafkaops"
)

// ACL is an access control entry with its resource.
type ACL = kmsg.CreateACLsRequestCreation

// ACLs returns all ACLs of the cluster.
func (r *Reader) ACLs(ctx context.Context) ([]ACL, error) {
	req := &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	resp, err := req.RequestWith(ctx, r.client)
	if err == nil {
		err = kafkaops.ResponseError(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, r.failed("list ACLs", err)
	}
	var acls []ACL
	for _, on := range resp.Resources {
		for _, entry := range on.ACLs {
			acls = append(acls, ACL{
				ResourceType: on.ResourceType, ResourceName: on.ResourceName, ResourcePatternType: on.ResourcePatternType,
				Principal: entry.Principal, Host: entry.Host, Operation: entry.Operation, PermissionType: entry.PermissionType,
			})
		}
	}
	return acls, nil
}

// DeniesUnknownTopic reports whether the user may not describe a topic that no ACL names. It creates no topic.
func (r *Reader) DeniesUnknownTopic(ctx context.Context) bool {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: new(rand.Text() + ".weir-import-check")}}
	req.AllowAutoTopicCreation = false
	resp, err := req.RequestWith(ctx, r.client)
	return err == nil && len(resp.Topics) == 1 && resp.Topics[0].ErrorCode == kerr.TopicAuthorizationFailed.Code
}

// CreateACLs adds ACLs, and describes those that the cluster refuses.
func (w Writer) CreateACLs(ctx context.Context, acls []ACL) (refused []string, _ error) {
	for chunk := range slices.Chunk(acls, NamesPerRequest) {
		req := &kmsg.CreateACLsRequest{Creations: chunk}
		resp, err := req.RequestWith(ctx, w.client)
		if err != nil {
			return nil, w.failed("create ACLs", err)
		}
		for i, result := range resp.Results {
			if err := kafkaops.ResponseError(result.ErrorCode, result.ErrorMessage); err != nil {
				a := chunk[i]
				refused = append(refused, fmt.Sprintf("%s %s for %q on %s %q: %v",
					a.PermissionType, a.Operation, a.Principal, a.ResourceType, a.ResourceName, err))
			}
		}
	}
	return refused, nil
}

// Quota is one limit of one user, client id or address.
type Quota struct {
	Entity kadm.ClientQuotaEntity
	kadm.ClientQuotaValue
}

// Quotas returns all client quotas of the cluster.
func (r *Reader) Quotas(ctx context.Context) ([]Quota, error) {
	described, err := r.admin.DescribeClientQuotas(ctx, false, nil)
	var quotas []Quota
	for _, entity := range described {
		for _, value := range entity.Values {
			quotas = append(quotas, Quota{entity.Entity, value})
		}
	}
	return quotas, r.failed("list quotas", err)
}

// SetQuotas sets quotas, and describes those that the cluster refuses. A request has only one kind of limit, because
// an entity's limits are refused together.
func (w Writer) SetQuotas(ctx context.Context, quotas []Quota) (refused []string, _ error) {
	kinds := map[string][]kadm.AlterClientQuotaEntry{}
	for _, q := range quotas {
		ops := []kadm.AlterClientQuotaOp{{Key: q.Key, Value: q.Value}}
		kinds[q.Key] = append(kinds[q.Key], kadm.AlterClientQuotaEntry{Entity: q.Entity, Ops: ops})
	}
	for kind, entries := range kinds {
		for chunk := range slices.Chunk(entries, NamesPerRequest) {
			results, err := w.admin.AlterClientQuotas(ctx, chunk)
			if err != nil {
				return nil, w.failed("set quotas", err)
			}
			for _, result := range results {
				if result.Err != nil {
					refused = append(refused, fmt.Sprintf("%s of %q: %v %s", kind, result.Entity, result.Err, result.ErrMessage))
				}
			}
		}
	}
	slices.Sort(refused)
	return refused, nil
}
