package testrig

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"io"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/internal/host"
)

type AccessKey struct{ ID, Secret string }

// CreateKey gives the user a password and an access key, or returns why not.
func (c *Client) CreateKey(user string) (key AccessKey, refusal string) {
	req := &kmsg.AlterUserSCRAMCredentialsRequest{
		Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{scramUpsertion(c, user, "pw"), {Name: user}},
	}
	req.Upsertions[1].UnknownTags.Set(broker.AccessKeyTag, nil)
	result := Ask[*kmsg.AlterUserSCRAMCredentialsResponse](c, req).Results[0]
	if result.ErrorCode != 0 {
		return key, *result.ErrorMessage
	}
	result.UnknownTags.Each(func(_ uint32, value []byte) { key.ID, key.Secret, _ = strings.Cut(string(value), " ") })
	return key, ""
}

// MinuteTokens accepts any token as the name of its user, for a minute. The token "down" cannot be verified.
type MinuteTokens struct{ Host host.Host }

type providerDown struct{ error }

func (providerDown) Temporary() bool { return true }

func (m MinuteTokens) Verify(_ context.Context, token string) (string, time.Time, error) {
	if token == "down" {
		return "", time.Time{}, providerDown{io.EOF}
	}
	return token, m.Host.Wall().Add(time.Minute), nil
}

func SASLHandshake(version int16, mechanism string) *kmsg.SASLHandshakeRequest {
	return &kmsg.SASLHandshakeRequest{Version: version, Mechanism: mechanism}
}

func SASLPlain(version int16, user, password string) *kmsg.SASLAuthenticateRequest {
	return &kmsg.SASLAuthenticateRequest{Version: version, SASLAuthBytes: []byte("\x00" + user + "\x00" + password)}
}

func (c *Client) LogIn(mechanism string, req *kmsg.SASLAuthenticateRequest) *kmsg.SASLAuthenticateResponse {
	assert.Zero(c.T, Ask[*kmsg.SASLHandshakeResponse](c, SASLHandshake(1, mechanism)).ErrorCode)
	return Ask[*kmsg.SASLAuthenticateResponse](c, req)
}

func scramUpsertion(c *Client, user, password string) kmsg.AlterUserSCRAMCredentialsRequestUpsertion {
	salted, err := pbkdf2.Key(sha256.New, password, []byte("salt"), 4096, sha256.Size)
	c.Must(err)
	return kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		Name: user, Mechanism: 1, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: salted,
	}
}
