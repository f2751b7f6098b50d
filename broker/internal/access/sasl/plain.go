package sasl

import (
	"crypto/hmac"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/internal/host"
)

// plain is the exchange of RFC 4616.
func (a *Authenticator) plain(sc *host.Scope, message []byte) ([]byte, *Session, error) {
	fields := strings.SplitN(string(message), "\x00", 4)
	if len(fields) != 3 || fields[1] == "" || fields[2] == "" {
		return nil, nil, errors.New("invalid PLAIN message: expected a user name and a password")
	}
	as, user, password := fields[0], fields[1], fields[2]
	if as != "" && as != user {
		return nil, nil, errAuthorizationID
	}
	c, mismatch := a.credential(Plain, user)
	switch ok, err := a.passwords.matches(sc, c, password); {
	case err != nil:
		return nil, nil, err
	case !ok:
		return nil, nil, mismatch
	}
	return nil, &Session{user, a.cfg.MaxSession}, nil
}

// ErrBusy means that a login could not be decided now. The client should retry, so it must not be told that its
// credentials are wrong.
var ErrBusy = errors.New("login is temporarily unavailable")

// The most entries in the cache of verified passwords, and the memory of each.
const (
	maxVerified   = 100_000
	verifiedBytes = 100
)

// SetCacheMemory limits the cache of verified passwords. It must be called before the first exchange.
func (a *Authenticator) SetCacheMemory(memory clientmem.Share) { a.passwords.memory = memory }

// passwordChecker compares clear passwords with credentials, using at most half a core. It caches matches, so a flood
// of wrong passwords does not delay users who have logged in before.
type passwordChecker struct {
	h       host.Host
	key     [32]byte // of the digests in verified
	hashing host.Semaphore
	pause   time.Duration // the duration of the last hash, which the next one waits first; guarded by hashing
	memory  clientmem.Share

	mu       host.Mutex
	verified map[string]bool // digests of a stored key with its password
}

func (p *passwordChecker) init(h host.Host) {
	p.h, p.verified = h, map[string]bool{}
	h.Secret(p.key[:])
	p.hashing.Init(h, 1)
	p.mu.Init(h)
}

func (p *passwordChecker) matches(sc *host.Scope, c Credential, password string) (bool, error) {
	digest := string(ScramSHA256.mac(p.key[:], c.Setting().Value+"\x00"+password))
	if p.isVerified(digest) {
		return true, nil
	}
	errQueue := fmt.Errorf("%w: too many passwords are waiting to be hashed", ErrBusy)
	if p.hashing.Acquire(sc, 1) != nil {
		return false, errQueue
	}
	defer p.hashing.Release(1)
	if p.isVerified(digest) { // by a connection that was ahead in the queue
		return true, nil
	}
	if p.h.Sleep(sc, p.pause) != nil {
		return false, errQueue
	}
	start := p.h.Now()
	derived, err := hashPassword(c.Mechanism, c.Iterations, c.Salt, password)
	p.pause = time.Duration(p.h.Now() - start)
	if err != nil || !hmac.Equal(derived.StoredKey, c.StoredKey) {
		return false, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.verified) >= maxVerified || !p.memory.Fits(verifiedBytes) {
		p.memory.Add(-int64(len(p.verified)) * verifiedBytes)
		clear(p.verified)
	}
	p.verified[digest] = true
	p.memory.Add(verifiedBytes)
	return true, nil
}

func (p *passwordChecker) isVerified(digest string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.verified[digest]
}
