package kafka

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/internal/host"
)

// The error codes of delegation tokens.
const (
	codeTokenAuthDisabled      Code = 61
	codeTokenRequestNotAllowed Code = 64
	codeTokenAuthFailed        Code = 65
)

// CreateDelegationToken (key 38), v1–3.
//
// Behavior: that of a Kafka broker without delegation.token.secret.key. An unauthenticated connection gets
// DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, and others DELEGATION_TOKEN_AUTH_DISABLED.
//
// Version notes: v3 may name another owner, which needs CreateTokens on that user.
func handleCreateDelegationToken(s *Server, _ *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.CreateDelegationTokenRequest)
	resp := req.ResponseKind().(*kmsg.CreateDelegationTokenResponse)
	resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName, _ = strings.Cut(c.principal(), ":")
	resp.PrincipalType, resp.PrincipalName = resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName
	if req.OwnerPrincipalType != nil && req.OwnerPrincipalName != nil && *req.OwnerPrincipalName != "" {
		resp.PrincipalType, resp.PrincipalName = *req.OwnerPrincipalType, *req.OwnerPrincipalName
	}
	code, owner := tokenRefusal(c), resp.PrincipalType+":"+resp.PrincipalName
	if code == codeTokenAuthDisabled && owner != c.principal() &&
		!permissionsOf(s, c).may(acl.CreateTokens, acl.User, owner) {
		code = codeTokenAuthFailed
	}
	resp.ErrorCode = int16(code)
	if code != codeTokenAuthDisabled { // in Kafka the controller sends that code, and leaves the timestamps 0
		resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = -1, -1, -1
	}
	return encode(c, resp), nil
}

// RenewDelegationToken and ExpireDelegationToken (keys 39 and 40), v1–2; DescribeDelegationToken (key 41), v1–3.
//
// Behavior: refused like CreateDelegationToken.
func handleDelegationTokens(_ *Server, _ *host.Scope, c *call) (reply, error) {
	code := tokenRefusal(c)
	resp := errorResponse(c.req, code)
	if expiry := fieldOf(resp, "ExpiryTimestamp"); expiry.IsValid() && code != codeTokenAuthDisabled {
		expiry.SetInt(-1)
	}
	return encode(c, resp), nil
}

func tokenRefusal(c *call) Code {
	if c.principal() == access.Anonymous {
		return codeTokenRequestNotAllowed
	}
	return codeTokenAuthDisabled
}
