package thanosstore

import (
	"context"
	"sync"
	"time"

	alioss "github.com/aliyun/aliyun-oss-go-sdk/oss"
)

const (
	roleFetchTimeout = 5 * time.Second // below that of the startup check, so that its error names the cause
	roleFetchPause   = time.Second     // the shortest time between two fetches
)

// roleKeys are the temporary credentials of a RAM role. They implement alioss.Credentials.
type roleKeys struct {
	AccessKeyID, AccessKeySecret, SecurityToken string
	Expiration                                  time.Time
}

func (k roleKeys) GetAccessKeyID() string     { return k.AccessKeyID }
func (k roleKeys) GetAccessKeySecret() string { return k.AccessKeySecret }
func (k roleKeys) GetSecurityToken() string   { return k.SecurityToken }

func (k roleKeys) valid() bool { return time.Now().Before(k.Expiration) }

// ramRole holds the keys of a RAM role, Alibaba Cloud's identity for an instance. Every request of the Store calls
// await first. The keys are renewed in the background, halfway to their expiry and by one fetch at a time, so that a
// slow metadata service delays no request while the old keys are valid.
type ramRole struct {
	fetch func(context.Context) (roleKeys, error)

	mu      sync.Mutex
	keys    roleKeys
	renewAt time.Time
	running chan struct{} // closed when the running fetch ends; nil without one
	failure error         // of the last fetch
}

// GetCredentials implements alioss.CredentialsProvider. The SDK passes no context, so each call begins with await.
func (r *ramRole) GetCredentials() alioss.Credentials {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.keys
}

// await returns nil once there are keys to sign with, or else why there are none.
func (r *ramRole) await(ctx context.Context) error {
	running, valid := r.renewIfDue()
	if valid {
		return nil
	}
	if running != nil {
		select {
		case <-running:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failure // keys that were just issued are used even if this machine's clock says that they have expired
}

// renewIfDue starts a fetch if one is due. It returns the running fetch, and whether the current keys are valid.
func (r *ramRole) renewIfDue() (running <-chan struct{}, valid bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running == nil && !time.Now().Before(r.renewAt) {
		r.running = make(chan struct{})
		go r.renew()
	}
	return r.running, r.keys.valid()
}

func (r *ramRole) renew() {
	ctx, cancel := context.WithTimeout(context.Background(), roleFetchTimeout)
	defer cancel()
	keys, err := r.fetch(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.keys = keys
	}
	r.failure = err
	r.renewAt = time.Now().Add(max(time.Until(r.keys.Expiration)/2, roleFetchPause))
	close(r.running)
	r.running = nil
}
