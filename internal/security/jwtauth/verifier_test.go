package jwtauth

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/require"
)

func newKey(t *testing.T, id string) jose.JSONWebKey {
	_, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	return jose.JSONWebKey{Key: private, KeyID: id, Algorithm: string(jose.EdDSA)}
}

func jwks(t *testing.T, key jose.JSONWebKey) []byte {
	public, err := json.Marshal(key.Public())
	require.NoError(t, err)
	return []byte(`{"keys": [{"kty": "future"}, ` + string(public) + `]}`)
}

func sign(t *testing.T, key jose.JSONWebKey, changes map[string]any) string {
	claims := map[string]any{"iss": "idp", "aud": "weir", "sub": "alice", "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(claims, changes)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(key.Algorithm), Key: key}, nil)
	require.NoError(t, err)
	token, err := jwt.Signed(signer).Claims(claims).Serialize()
	require.NoError(t, err)
	return token
}

func newVerifier(t *testing.T, source string) *Verifier {
	v, err := New(Config{JWKS: source, Issuer: "idp", Audiences: []string{"weir"}}, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	t.Cleanup(v.Close)
	v.keys.mu.Lock()
	defer v.keys.mu.Unlock()
	v.keys.minInterval = 0
	return v
}

func TestVerify(t *testing.T) {
	key, file := newKey(t, "one"), filepath.Join(t.TempDir(), "jwks.json")
	require.NoError(t, os.WriteFile(file, jwks(t, key), 0o600))
	v := newVerifier(t, file)
	expiry := time.Now().Add(time.Minute).Unix()
	user, expires, err := v.Verify(t.Context(), sign(t, key, map[string]any{"aud": []string{"x", "weir"}, "exp": expiry}))
	require.NoError(t, err)
	require.Equal(t, "alice", user)
	require.Equal(t, expiry, expires.Unix())

	symmetric := jose.JSONWebKey{Key: []byte(key.Public().Key.(ed25519.PublicKey)), KeyID: "one", Algorithm: "HS256"}
	for token, want := range map[string]string{
		sign(t, key, map[string]any{"iss": "other"}):       "issuer",
		sign(t, key, map[string]any{"aud": "other"}):       "audience",
		sign(t, key, map[string]any{"aud": []string{}}):    "audience",
		sign(t, key, map[string]any{"exp": expiry - 61}):   "expired",
		sign(t, key, map[string]any{"exp": nil}):           "no exp claim",
		sign(t, key, map[string]any{"nbf": expiry + 3000}): "not valid yet",
		sign(t, key, map[string]any{"sub": ""}):            "no sub claim",
		sign(t, newKey(t, "one"), nil):                     "signature",
		sign(t, newKey(t, "two"), nil):                     "not in the key set",
		sign(t, symmetric, nil):                            "not a JWT",
		"eyJhbGciOiJub25lIn0.eyJzdWIiOiJhbGljZSJ9.":        "not a JWT", // alg none
	} {
		_, _, err := v.Verify(t.Context(), token)
		require.ErrorContains(t, err, want)
	}

	v.cfg.UserClaim = "client_id"
	user, _, err = v.Verify(t.Context(), sign(t, key, map[string]any{"client_id": "billing"}))
	require.NoError(t, err)
	require.Equal(t, "billing", user)
}

func TestKeyRotationAndProviderOutage(t *testing.T) {
	old, next := newKey(t, "old"), newKey(t, "next")
	var served atomic.Pointer[[]byte] // nil: hang until outage is closed, then fail
	outage := make(chan struct{})
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if body := served.Load(); body != nil {
			_, _ = w.Write(*body)
			return
		}
		<-outage
		w.WriteHeader(http.StatusBadGateway)
	}))
	defer provider.Close()
	served.Store(new(jwks(t, old)))
	v := newVerifier(t, provider.URL)
	verify := func(ctx context.Context, key jose.JSONWebKey) error {
		_, _, err := v.Verify(ctx, sign(t, key, nil))
		return err
	}
	require.NoError(t, verify(t.Context(), old))

	served.Store(nil)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, verify(ended, next), unavailableError{})
	require.NoError(t, verify(ended, old), "a known key does not wait for the provider")
	close(outage)
	require.ErrorIs(t, verify(t.Context(), next), unavailableError{})
	require.NoError(t, verify(t.Context(), old))

	served.Store(new(jwks(t, next)))
	require.NoError(t, verify(t.Context(), next))
	require.ErrorIs(t, verify(t.Context(), old), errUnknownKey)
}

func TestAWithdrawnKeyFailsAtTheFirstLoginAfterAnIdlePeriod(t *testing.T) {
	key := newKey(t, "one")
	for name, c := range map[string]struct {
		later    []byte
		accepted bool
	}{
		"replaced":        {later: jwks(t, newKey(t, "two"))},
		"no key is left":  {later: []byte(`{"keys": []}`)},
		"an error page":   {later: []byte(`{"error": "busy"}`), accepted: true},
		"a partial write": {later: []byte(`{"keys": [`), accepted: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "jwks.json")
			require.NoError(t, os.WriteFile(file, jwks(t, key), 0o600))
			v := newVerifier(t, file)
			time.Sleep(time.Hour + time.Second)
			require.NoError(t, os.WriteFile(file, c.later, 0o600))
			time.Sleep(maxAge)
			_, _, err := v.Verify(t.Context(), sign(t, key, nil))
			require.Equal(t, c.accepted, err == nil, "%s: %v", name, err)
		})
	}
}

func TestTheAudienceCanBeInAnotherClaim(t *testing.T) {
	key, file := newKey(t, "one"), filepath.Join(t.TempDir(), "jwks.json")
	require.NoError(t, os.WriteFile(file, jwks(t, key), 0o600))
	v := newVerifier(t, file)
	cognito := sign(t, key, map[string]any{"aud": nil, "client_id": "weir"})
	_, _, err := v.Verify(t.Context(), cognito)
	require.ErrorContains(t, err, "audience")

	v.cfg.AudienceClaim = "client_id"
	for token, accepted := range map[string]bool{
		cognito: true,
		sign(t, key, map[string]any{"aud": "other", "client_id": []string{"x", "weir"}}): true,
		sign(t, key, map[string]any{"client_id": "other"}):                               false,
		sign(t, key, map[string]any{"client_id": 7}):                                     false,
		sign(t, key, nil): false,
	} {
		_, _, err := v.Verify(t.Context(), token)
		require.Equal(t, accepted, err == nil, err)
	}
}
