package scale

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
)

// retries delays the repetition of provider calls that have failed. Each call has a backoff of its own, so that a
// broken pool does not slow the others down. Only the task that runs Scaler.act uses it.
type retries struct {
	h      host.Host
	lead   time.Duration
	failed []*failedCall
}

type failedCall struct {
	target  string
	err     error
	delays  backoff.Exponential
	retryAt host.Time
}

func providerBackoff(lead time.Duration) backoff.Exponential {
	return backoff.Exponential{Min: lead / 32, Max: lead / 2}
}

// target identifies the same call in successive plans, which may ask for different sizes.
func (a Action) target() string {
	if a.Kind == Resize {
		return a.pool().String()
	}
	return a.String()
}

// keepPlanned forgets the calls that are no longer wanted.
func (r *retries) keepPlanned(actions []Action) {
	r.failed = slices.DeleteFunc(r.failed, func(c *failedCall) bool {
		return !slices.ContainsFunc(actions, func(a Action) bool { return a.target() == c.target })
	})
}

func (r *retries) index(a Action) int {
	return slices.IndexFunc(r.failed, func(c *failedCall) bool { return c.target == a.target() })
}

func (r *retries) due(a Action) bool {
	i := r.index(a)
	return i < 0 || r.h.Now() >= r.failed[i].retryAt
}

// note records the outcome of an action that was attempted.
func (r *retries) note(a Action, err error) {
	failing.Autoscaler.For(a.target()).Every(r.lead).Report(r.h.Log(), err)
	call := &failedCall{target: a.target(), delays: providerBackoff(r.lead)}
	if i := r.index(a); i >= 0 {
		call = r.failed[i]
		r.failed = slices.Delete(r.failed, i, i+1)
	}
	if err != nil {
		call.err = fmt.Errorf("%s: %w", a, err)
		call.retryAt = r.h.Now().Add(call.delays.Next())
		r.failed = append(r.failed, call)
	}
}

// errors returns the last errors of the first few calls, which is enough for a status line.
func (r *retries) errors() (errs []error) {
	for _, call := range r.failed[:min(len(r.failed), 3)] {
		errs = append(errs, call.err)
	}
	return errs
}
