package queueclient

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/tenant"
)

const (
	scramIterations = 4096 // the least that a broker accepts
	// accessKeyTag is the field of AlterUserScramCredentials that creates an access key.
	accessKeyTag = 0x7766

	codeUnacceptableCredential = 93
)

// Admin sends a Kafka request to any broker as a super user, and returns the response or nil. Each of its methods
// reports whether it has succeeded, and does no harm if it takes effect late or twice.
type Admin func(kmsg.Request) kmsg.Response

// Alter sets one configuration entry.
func (ask Admin) Alter(resource kmsg.ConfigResourceType, name, key, value string) bool {
	resp, ok := ask(&kmsg.IncrementalAlterConfigsRequest{
		Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: resource, ResourceName: name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
		}},
	}).(*kmsg.IncrementalAlterConfigsResponse)
	return ok && resp.Resources[0].ErrorCode == 0
}

// AddToTenant creates a tenant, and gives a user full access to it.
func (ask Admin) AddToTenant(l *Login, name string) bool {
	ask.Alter(tenant.ResourceType, name, tenant.ActionKey, string(tenant.Create)) // an earlier attempt may have
	return ask.Alter(tenant.ResourceType, name, tenant.UserKeyPrefix+l.User, string(tenant.FullAccess))
}

// SetPassword stores the password of a login.
func (ask Admin) SetPassword(l *Login) bool {
	salt := []byte("shared-salt")
	salted, err := pbkdf2.Key(sha256.New, l.Password, salt, scramIterations, sha256.Size)
	if err != nil {
		return false
	}
	result := ask.upsert(kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		Name: l.User, Mechanism: 1, Iterations: scramIterations, Salt: salt, SaltedPassword: salted,
	})
	return result != nil && result.ErrorCode == 0
}

// CreateKey gives a login an access key.
func (ask Admin) CreateKey(l *Login) bool {
	key := kmsg.AlterUserSCRAMCredentialsRequestUpsertion{Name: l.User}
	key.UnknownTags.Set(accessKeyTag, nil)
	result := ask.upsert(key)
	if result != nil && result.ErrorCode == codeUnacceptableCredential {
		ask.deleteKeys(l.User) // attempts with an unknown outcome have used up the user's keys
	}
	if result == nil || result.ErrorCode != 0 {
		return false
	}
	result.UnknownTags.Each(func(_ uint32, value []byte) { l.KeyID, l.Secret, _ = strings.Cut(string(value), " ") })
	return true
}

// deleteKeys makes one attempt to delete the access keys that a user has now.
func (ask Admin) deleteKeys(user string) {
	list := &kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: user}}}
	list.UnknownTags.Set(accessKeyTag, nil)
	resp, ok := ask(list).(*kmsg.DescribeUserSCRAMCredentialsResponse)
	if !ok || len(resp.Results) == 0 {
		return
	}
	req := &kmsg.AlterUserSCRAMCredentialsRequest{}
	resp.Results[0].UnknownTags.Each(func(_ uint32, lines []byte) {
		for line := range strings.Lines(string(lines)) {
			id, _, _ := strings.Cut(line, " ")
			deletion := kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: user}
			deletion.UnknownTags.Set(accessKeyTag, []byte(id))
			req.Deletions = append(req.Deletions, deletion)
		}
	})
	ask(req)
}

// upsert changes a user's credentials. It returns nil if there is no response.
func (ask Admin) upsert(
	u kmsg.AlterUserSCRAMCredentialsRequestUpsertion,
) *kmsg.AlterUserSCRAMCredentialsResponseResult {
	resp, ok := ask(&kmsg.AlterUserSCRAMCredentialsRequest{
		Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{u},
	}).(*kmsg.AlterUserSCRAMCredentialsResponse)
	if !ok {
		return nil
	}
	return &resp.Results[0]
}
