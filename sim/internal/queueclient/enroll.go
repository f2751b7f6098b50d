package queueclient

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/tenant"
)

const (
	scramIterations = 4096 // the least that a broker accepts
	// accessKeyTag is the field of AlterUserScramCredentials that creates an access key.
	accessKeyTag = 0x7766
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
	return err == nil && ask.upsert(kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		Name: l.User, Mechanism: 1, Iterations: scramIterations, Salt: salt, SaltedPassword: salted,
	}) != nil
}

// CreateKey gives a login an access key.
func (ask Admin) CreateKey(l *Login) bool {
	key := kmsg.AlterUserSCRAMCredentialsRequestUpsertion{Name: l.User}
	key.UnknownTags.Set(accessKeyTag, nil)
	result := ask.upsert(key)
	if result == nil {
		return false
	}
	result.UnknownTags.Each(func(_ uint32, value []byte) { l.KeyID, l.Secret, _ = strings.Cut(string(value), " ") })
	return true
}

// upsert changes a user's credentials, and returns the result if it has succeeded.
func (ask Admin) upsert(
	u kmsg.AlterUserSCRAMCredentialsRequestUpsertion,
) *kmsg.AlterUserSCRAMCredentialsResponseResult {
	resp, ok := ask(&kmsg.AlterUserSCRAMCredentialsRequest{
		Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{u},
	}).(*kmsg.AlterUserSCRAMCredentialsResponse)
	if !ok || resp.Results[0].ErrorCode != 0 {
		return nil
	}
	return &resp.Results[0]
}
