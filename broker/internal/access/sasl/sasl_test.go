package sasl

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/xdg-go/scram"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
)

const (
	password = "correct horse"
	token    = "valid.token"
)

type oneToken struct{}

func (oneToken) Verify(_ context.Context, got string) (string, time.Time, error) {
	if got != token {
		return "", time.Time{}, errors.New("unknown")
	}
	return "a,b", time.Now().Add(time.Hour), nil
}

// newAuthenticator has the bootstrap user admin, and alice with a SCRAM-SHA-512 credential.
func newAuthenticator(t testing.TB) (*Authenticator, *host.Scope, map[string][]metadata.Config) {
	h, err := oshost.New(oshost.Config{Data: t.TempDir(), Log: slog.DiscardHandler})
	require.NoError(t, err)
	t.Cleanup(func() { h.Close(nil) })
	users := map[string][]metadata.Config{"alice": stored(t, ScramSHA512, password)}
	cfg := Config{BootstrapUser: "admin", BootstrapPassword: password, Tokens: oneToken{}}
	a, err := New(h, cfg, []byte("key"), func(user string) []metadata.Config { return users[user] })
	require.NoError(t, err)
	return a, h.Root(), users
}

func stored(t testing.TB, m Mechanism, password string) []metadata.Config {
	c, err := hashPassword(m, MinIterations, []byte("salt"), password)
	require.NoError(t, err)
	return []metadata.Config{c.Setting()}
}

// logIn runs a whole exchange of PLAIN or SCRAM.
func logIn(t *testing.T, a *Authenticator, sc *host.Scope, m Mechanism, user, password, as string) (*Session, error) {
	exchange := a.Start(m)
	if m == Plain {
		_, session, err := exchange(sc, []byte(as+"\x00"+user+"\x00"+password))
		return session, err
	}
	client, err := scram.HashGeneratorFcn(m.newHash).NewClient(user, password, as)
	require.NoError(t, err)
	conversation := client.NewConversation()
	var challenge []byte
	var session *Session
	for {
		message, err := conversation.Step(string(challenge))
		require.NoError(t, err)
		if conversation.Done() {
			return session, nil
		}
		if challenge, session, err = exchange(sc, []byte(message)); err != nil {
			return nil, err
		}
	}
}

func TestPasswordMechanisms(t *testing.T) {
	a, sc, _ := newAuthenticator(t)
	for _, c := range []struct {
		mechanism          Mechanism
		user, password, as string
		want               error
	}{
		{Plain, "alice", password, "", nil},
		{Plain, "admin", password, "admin", nil},
		{ScramSHA512, "alice", password, "alice", nil},
		{ScramSHA256, "admin", password, "", nil},
		{ScramSHA512, "admin", password, "", nil},
		{Plain, "alice", "wrong", "", ErrCredentials},
		{Plain, "nobody", password, "", ErrCredentials},
		{ScramSHA512, "alice", "wrong", "", ErrCredentials},
		{ScramSHA256, "alice", password, "", ErrCredentials},
		{ScramSHA256, "nobody", password, "", ErrCredentials},
		{ScramSHA256, "", "", "", ErrCredentials},
		{Plain, "alice", password, "admin", errAuthorizationID},
		{ScramSHA512, "alice", password, "admin", errAuthorizationID},
	} {
		session, err := logIn(t, a, sc, c.mechanism, c.user, c.password, c.as)
		require.ErrorIs(t, err, c.want, "%+v", c)
		if c.want == nil {
			require.Equal(t, &Session{User: c.user}, session)
		}
	}
}

func TestStoredCredentialReplacesCachedAndBootstrapPasswords(t *testing.T) {
	a, sc, users := newAuthenticator(t)
	for _, user := range []string{"alice", "admin"} {
		_, err := logIn(t, a, sc, Plain, user, password, "")
		require.NoError(t, err)
		users[user] = stored(t, ScramSHA256, "new")
		for _, m := range []Mechanism{Plain, ScramSHA256, ScramSHA512} {
			_, err = logIn(t, a, sc, m, user, password, "")
			require.ErrorIs(t, err, ErrCredentials)
		}
		_, err = logIn(t, a, sc, Plain, user, "new", "")
		require.NoError(t, err)
	}
}

func TestUnknownUserGetsAStableSalt(t *testing.T) {
	factors := func(user string) string {
		a, sc, _ := newAuthenticator(t)
		challenge, _, err := a.Start(ScramSHA256)(sc, []byte("n,,n="+user+",r=nonce"))
		require.NoError(t, err)
		_, rest, _ := strings.Cut(string(challenge), ",")
		return rest
	}
	require.Equal(t, factors("nobody"), factors("nobody"))
	require.NotEqual(t, factors("nobody"), factors("other"))
}

func TestVerifiedPasswordSkipsTheHashingQueue(t *testing.T) {
	a, root, _ := newAuthenticator(t)
	_, err := logIn(t, a, root, Plain, "alice", password, "")
	require.NoError(t, err)
	require.True(t, a.passwords.hashing.TryAcquire(1))
	sc, cancel := root.Child(0)
	cancel()
	_, err = logIn(t, a, sc, Plain, "alice", password, "")
	require.NoError(t, err)
	_, err = logIn(t, a, sc, Plain, "alice", "wrong", "")
	require.ErrorIs(t, err, ErrBusy)
}

func TestVerifiedPasswordsStayWithinTheirMemory(t *testing.T) {
	a, sc, _ := newAuthenticator(t)
	pool := clientmem.NewPool(0)
	a.SetCacheMemory(pool.Share(clientmem.Passwords, verifiedBytes))
	for _, user := range []string{"alice", "admin"} {
		_, err := logIn(t, a, sc, Plain, user, password, "")
		require.NoError(t, err)
		require.Len(t, a.passwords.verified, 1)
		require.EqualValues(t, verifiedBytes, pool.Used())
	}
}

func TestBearerMessages(t *testing.T) {
	a, sc, _ := newAuthenticator(t)
	for message, valid := range map[string]bool{
		"n,,|auth=Bearer TOKEN||":              true,
		"n,a=a=2Cb,|auth=bearer TOKEN||":       true,
		"n,,|host=h|auth=Bearer TOKEN|k=v w||": true,
		"n,a=admin,|auth=Bearer TOKEN||":       false,
		"n,,|auth=Bearer other||":              false,
		"n,,|auth=Basic TOKEN||":               false,
		"n,,|auth=Bearer TOKEN":                false,
		"":                                     false,
	} {
		_, session, err := a.Start(OAuthBearer)(sc, []byte(strings.NewReplacer("|", "\x01", "TOKEN", token).Replace(message)))
		require.Equal(t, valid, err == nil, "%q: %v", message, err)
		if valid {
			require.Equal(t, "a,b", session.User)
			require.InDelta(t, time.Hour, session.Lifetime, float64(10*time.Minute))
		}
	}
}

// The expected value is the example of RFC 7677, and fixes the stored format.
func TestStoredFormat(t *testing.T) {
	setting := metadata.Config{Key: "SCRAM-SHA-256", Value: "4096:W22ZaJ0SNY7soEsUEjb6gQ==" +
		"$WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU="}
	parsed, ok := parseCredential(setting)
	require.True(t, ok)
	derived, err := hashPassword(ScramSHA256, 4096, parsed.Salt, "pencil")
	require.NoError(t, err)
	require.Equal(t, setting, derived.Setting())
}

func FuzzCredential(f *testing.F) {
	f.Add(stored(f, ScramSHA256, password)[0].Value)
	f.Add("4096:$:")
	f.Fuzz(func(t *testing.T, value string) {
		for _, c := range Credentials([]metadata.Config{{Key: string(ScramSHA256), Value: value}}) {
			require.LessOrEqual(t, c.Iterations, MaxIterations)
			require.Len(t, c.StoredKey, 32)
			require.Equal(t, value, c.Setting().Value)
		}
	})
}

// FuzzExchange checks that no messages log in without the secret, and that no error quotes the secret.
func FuzzExchange(f *testing.F) {
	f.Add("\x00alice\x00"+password, "")
	f.Add("n,,\x01auth=Bearer "+token+"\x01\x01", "")
	f.Add("n,,n=alice,r=abc", "c=biws,r=NONCE,p=AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=")
	f.Add(password+",,n=alice,r=abc", "")
	a, sc, _ := newAuthenticator(f)
	f.Fuzz(func(t *testing.T, first, second string) {
		for _, m := range []Mechanism{Plain, ScramSHA256, ScramSHA512, OAuthBearer} {
			exchange := a.Start(m)
			challenge, session, err := exchange(sc, []byte(first))
			if session == nil && err == nil {
				nonce, _, _ := strings.Cut(strings.TrimPrefix(string(challenge), "r="), ",")
				_, session, err = exchange(sc, []byte(strings.ReplaceAll(second, "NONCE", nonce)))
			}
			require.NotEqual(t, session == nil, err == nil)
			if session != nil {
				require.True(t, m == Plain && strings.HasSuffix(first, "\x00"+password) ||
					m == OAuthBearer && strings.Contains(first, token))
			} else {
				require.NotContains(t, err.Error(), password)
				require.NotContains(t, err.Error(), token)
			}
		}
	})
}
