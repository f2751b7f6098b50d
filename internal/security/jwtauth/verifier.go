package jwtauth

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// clockSkew is how far the identity provider's clock may be ahead. It does not extend a token's expiry.
const clockSkew = 30 * time.Second

// algorithms has only asymmetric signatures: a key set is public.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512,
	jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// Config says which tokens are valid.
type Config struct {
	JWKS      string   // an http or https URL, or the path of a file
	Issuer    string   // the required iss claim
	Audiences []string // the audience claim must have one of them
	UserClaim string   // the claim that names the user; "" = sub
	// AudienceClaim is the claim that holds a token's audience, as a string or a list; "" = aud.
	AudienceClaim string
}

// Verifier verifies tokens. It is safe for concurrent use.
type Verifier struct {
	cfg  Config
	keys *keySet
}

// New returns a verifier. A key file must be valid now; a URL is fetched in the background. The keys are
// reloaded periodically until Close.
func New(cfg Config, log *slog.Logger) (*Verifier, error) {
	if cfg.Issuer == "" || len(cfg.Audiences) == 0 {
		return nil, errors.New("verifying tokens requires an issuer and an audience")
	}
	cfg.UserClaim = cmp.Or(cfg.UserClaim, "sub")
	cfg.AudienceClaim = cmp.Or(cfg.AudienceClaim, "aud")
	keys, err := openKeySet(cfg.JWKS, log)
	if err != nil {
		return nil, err
	}
	return &Verifier{cfg, keys}, nil
}

// Reload starts reading the keys again, and does not wait for them.
func (v *Verifier) Reload() { v.keys.reload() }

// Close ends the periodic reloads.
func (v *Verifier) Close() { v.keys.close() }

// Verify implements broker.TokenVerifier. It blocks only for a token whose key is unknown. Its errors quote neither the
// token nor the configuration.
func (v *Verifier) Verify(ctx context.Context, token string) (user string, expires time.Time, err error) {
	parsed, err := jwt.ParseSigned(token, algorithms)
	if err != nil {
		return "", expires, errors.New("it is not a JWT with an RSA, ECDSA or EdDSA signature")
	}
	keys, err := v.keys.find(ctx, parsed.Headers[0].KeyID)
	if err != nil {
		return "", expires, err
	}
	for _, key := range keys {
		if key.Algorithm != "" && key.Algorithm != parsed.Headers[0].Algorithm {
			continue
		}
		var claims struct {
			jwt.Claims
			Hidden json.RawMessage `json:"aud"` // shadows Claims.Audience, which is read from AudienceClaim below
		}
		var all map[string]json.RawMessage
		if parsed.Claims(key, &claims, &all) == nil {
			// check rejects a claim that is missing or has another type, because its value stays empty.
			_ = json.Unmarshal(all[v.cfg.AudienceClaim], &claims.Audience)
			_ = json.Unmarshal(all[v.cfg.UserClaim], &user)
			return user, claims.Expiry.Time(), v.check(claims.Claims, user)
		}
	}
	return "", expires, errors.New("its signature or the type of a claim is wrong")
}

func (v *Verifier) check(claims jwt.Claims, user string) error {
	now := time.Now()
	switch {
	case claims.Expiry == nil:
		return errors.New("it has no exp claim")
	case !now.Before(claims.Expiry.Time()):
		return fmt.Errorf("it expired at %s", claims.Expiry.Time().UTC().Format(time.RFC3339))
	case user == "":
		return fmt.Errorf("it has no %s claim", v.cfg.UserClaim)
	case len(claims.Audience) == 0:
		return fmt.Errorf("it has no audience in the claim %s", v.cfg.AudienceClaim)
	}
	expected := jwt.Expected{Issuer: v.cfg.Issuer, AnyAudience: v.cfg.Audiences, Time: now}
	return claims.ValidateWithLeeway(expected, clockSkew)
}
