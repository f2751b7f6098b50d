package userapi

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"net/http"
	"sync"
	"time"

	"github.com/weirmq/weir/broker/console"
)

// Limits of one node's sessions.
const (
	sessionLifetime = 8 * time.Hour
	sessionIdle     = 30 * time.Minute
	sessionsMax     = 1000
	userSessionsMax = 16 // a further login ends the user's least recently used session

	// A failed login takes 100 ms, so one address can try 40 passwords a second.
	loginsMax        = 64
	addressLoginsMax = 4
)

// session is a login. It keeps no password.
type session struct {
	account console.Account
	expires time.Time
	used    time.Time // guarded by sessions.mu
}

// sessionKey is the digest of a token, so that neither a lookup's timing nor the node's memory gives one away.
type sessionKey [sha256.Size]byte

type sessions struct {
	now func() time.Time

	mu        sync.Mutex
	byKey     map[sessionKey]*session
	logins    int               // logins in progress
	byAddress map[string]int    // logins in progress, by IP address
	active    map[string]*gates // of the users that have requests in progress
}

func newSessions() *sessions {
	return &sessions{
		now: time.Now, byKey: map[sessionKey]*session{}, byAddress: map[string]int{},
		active: map[string]*gates{},
	}
}

func (s *session) expired(now time.Time) bool {
	return !now.Before(s.expires) || now.Sub(s.used) >= sessionIdle
}

// add returns the token of a new session.
func (t *sessions) add(account console.Account) (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, lifetime := t.now(), sessionLifetime
	if account.Lifetime > 0 {
		lifetime = min(lifetime, account.Lifetime)
	}
	added := &session{account: account, expires: now.Add(lifetime), used: now}
	var oldest sessionKey
	count := 0
	for key, s := range t.byKey {
		if s.expired(now) {
			delete(t.byKey, key)
		} else if s.account.User == account.User {
			if count == 0 || s.used.Before(t.byKey[oldest].used) {
				oldest = key
			}
			count++
		}
	}
	if count >= userSessionsMax {
		delete(t.byKey, oldest)
	}
	if len(t.byKey) >= sessionsMax {
		return "", refuse(http.StatusServiceUnavailable, "this node has %d sessions; log in on another node", sessionsMax)
	}
	token := rand.Text() + rand.Text()
	t.byKey[sha256.Sum256([]byte(token))] = added
	return token, nil
}

// find returns nil for a session that is unknown or has expired.
func (t *sessions) find(token string) *session {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.byKey[sha256.Sum256([]byte(token))]
	if s == nil || s.expired(t.now()) {
		return nil
	}
	s.used = t.now()
	return s
}

func (t *sessions) remove(token string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byKey, sha256.Sum256([]byte(token)))
}

// beginLogin counts a login from an IP address until end is called.
func (t *sessions) beginLogin(address string) (end func(), _ error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.logins >= loginsMax || t.byAddress[address] >= addressLoginsMax {
		return nil, refuse(http.StatusTooManyRequests, "too many logins are in progress; try again")
	}
	t.logins++
	t.byAddress[address]++
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.logins--
		t.byAddress[address]--
		if t.byAddress[address] == 0 {
			delete(t.byAddress, address)
		}
	}, nil
}

// How many reads of records, and how many other requests, a node serves at a time. They bound the console's memory. One
// user gets only a part of each, so that a throttled user does not hold up the others.
const (
	requestsMax, userRequestsMax = 16, 4
	readsMax, userReadsMax       = 2, 1
	gateWait                     = 8 * time.Second
)

// gates are the two semaphores that bound the concurrent requests of one user, or of all users: one for reads of
// records, and one for all other requests.
type gates struct {
	requests, reads chan struct{}
	holders         int // guarded by sessions.mu
}

func newGates(requests, reads int) *gates {
	return &gates{requests: make(chan struct{}, requests), reads: make(chan struct{}, reads)}
}

func (g *gates) of(r route) chan struct{} {
	if r.reads {
		return g.reads
	}
	return g.requests
}

// gatesOf returns a user's gates, which exist until every caller has called release. They belong to the user and not to
// a session, so logging in again does not raise the user's limit.
func (t *sessions) gatesOf(user string) (_ *gates, release func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.active[user] == nil {
		t.active[user] = newGates(userRequestsMax, userReadsMax)
	}
	g := t.active[user]
	g.holders++
	return g, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		g.holders--
		if g.holders == 0 {
			delete(t.active, user)
		}
	}
}

// enter waits for a place at a gate, and holds it until leave is first called.
func enter(ctx context.Context, gate chan struct{}) (leave func(), _ error) {
	ctx, cancel := context.WithTimeout(ctx, gateWait)
	defer cancel()
	select {
	case gate <- struct{}{}:
		return sync.OnceFunc(func() { <-gate }), nil
	case <-ctx.Done():
		return nil, refuse(http.StatusTooManyRequests, "the console is busy with other requests; try again")
	}
}

// transitBytesMax bounds the bodies and responses outside the node's gates, whose number grows with that of users. One
// user's four bodies and one download fit.
const transitBytesMax = 32 << 20

// transit counts the bytes that travel between browsers and this node outside its gates.
type transit struct {
	mu    sync.Mutex
	bytes int64
}

// take reports whether there was room for size bytes.
func (t *transit) take(size int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.bytes+size > transitBytesMax {
		return false
	}
	t.bytes += size
	return true
}

func (t *transit) release(size int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.bytes -= size
}

// leavingWriter leaves a gate before it writes, if the response has room in transit.
type leavingWriter struct {
	http.ResponseWriter
	transit *transit
	leave   func()
}

func (w leavingWriter) Write(p []byte) (int, error) {
	if size := int64(len(p)); w.transit.take(size) {
		defer w.transit.release(size)
		w.leave()
	}
	return w.ResponseWriter.Write(p)
}
