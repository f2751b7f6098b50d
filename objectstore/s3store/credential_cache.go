package s3store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	refreshTimeout = 30 * time.Second // limit of one fetch
	refreshBackoff = 10 * time.Second // between fetches while the old keys are valid
	missingBackoff = time.Second      // between fetches without valid keys
	rereadInterval = time.Minute      // for keys without an expiry time, such as a rotated file
	refreshWait    = 3 * time.Second  // how long a request without valid keys waits for a fetch
)

var errCredentialsPending = errors.New("waiting for AWS credentials: STS or the metadata service has not responded")

// credentialCache is a credentials.Provider that refreshes in the background, halfway to expiry, so a slow STS delays
// no request while the old keys are valid. If the source has no keys, requests are anonymous.
type credentialCache struct {
	source credentialSource // nil for configured keys
	signer credentials.SignatureType

	mu        sync.Mutex
	current   credentials.Value
	changed   bool // current was replaced since minio-go last retrieved it
	refreshAt time.Time
	running   chan struct{} // closed when the running fetch ends; nil without one
	failure   error         // of the last fetch
}

// valid reports whether the current keys can sign. The caller holds mu.
func (c *credentialCache) valid() bool {
	return c.current.AccessKeyID != "" && (c.current.Expiration.IsZero() || time.Now().Before(c.current.Expiration))
}

// refreshIfDue starts a fetch if one is due. The caller holds mu.
func (c *credentialCache) refreshIfDue() {
	if c.source != nil && c.running == nil && !time.Now().Before(c.refreshAt) {
		c.running = make(chan struct{})
		go c.refresh()
	}
}

func (c *credentialCache) refresh() {
	ctx, cancel := context.WithTimeout(context.Background(), refreshTimeout)
	defer cancel()
	v, err := c.source(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		v.SignerType = c.signer
		c.current, c.changed = v, true
	}
	next := rereadInterval
	switch {
	case !c.valid():
		next = missingBackoff
	case err != nil:
		next = refreshBackoff
	case !v.Expiration.IsZero():
		next = max(time.Until(v.Expiration)/2, missingBackoff)
	}
	close(c.running)
	c.running, c.failure, c.refreshAt = nil, err, time.Now().Add(next)
}

// IsExpired implements credentials.Provider. minio-go calls it before every request.
func (c *credentialCache) IsExpired() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refreshIfDue()
	return c.changed || !c.valid()
}

// Retrieve implements credentials.Provider.
func (c *credentialCache) Retrieve() (credentials.Value, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refreshIfDue()
	// Without valid keys, wait for the running fetch, unless the last fetch failed: every request would then be delayed.
	if running := c.running; running != nil && !c.valid() && c.failure == nil {
		c.mu.Unlock()
		select {
		case <-running:
			c.mu.Lock()
		case <-time.After(refreshWait):
			c.mu.Lock()
			return credentials.Value{}, errCredentialsPending
		}
	}
	c.changed = false
	if c.current.AccessKeyID == "" {
		return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
	}
	return c.current, nil // even keys that look expired, because the server's clock decides that
}

// RetrieveWithCredContext implements credentials.Provider.
func (c *credentialCache) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return c.Retrieve()
}

// await returns valid keys, or an error that says why there are none. Unlike Retrieve it waits for a fetch until ctx
// ends.
func (c *credentialCache) await(ctx context.Context) (credentials.Value, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refreshIfDue()
	if running := c.running; running != nil && !c.valid() {
		c.mu.Unlock()
		select {
		case <-running:
		case <-ctx.Done():
		}
		c.mu.Lock()
	}
	if c.valid() {
		return c.current, nil
	}
	return credentials.Value{}, cmp.Or(ctx.Err(), c.failure, errors.New("the new credentials are already invalid"))
}

// discard drops keys that the server has rejected, unless they were already replaced.
func (c *credentialCache) discard(keys credentials.Value) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current.SessionToken == keys.SessionToken {
		c.current, c.refreshAt = credentials.Value{}, time.Time{}
	}
}

// diagnose explains a rejected request if the credentials are the cause, and otherwise returns "".
func (c *credentialCache) diagnose(tokenExpired bool) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.failure != nil && (tokenExpired || !c.valid()):
		return fmt.Sprintf("no valid AWS credentials were found (%v)", c.failure)
	case tokenExpired && c.current.SessionToken != "" && c.current.Expiration.IsZero():
		return "the session token has expired and weir cannot renew it: replace the keys and restart, or use a role"
	}
	return ""
}
