package session

import (
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/peek"
	"github.com/weirmq/weir/internal/rpc"
)

// Controllers is a broker's connection to the controllers: Standalone or Clustered.
type Controllers interface {
	// Failover reports whether another broker can take over this broker's partitions and WAL.
	Failover() bool
	// Pool calls other brokers. It is nil without failover.
	Pool() *rpc.Pool
	// StartSession begins to renew the lease of a broker epoch.
	StartSession(sc *host.Scope, epoch int64, hooks SessionHooks) Session
	// SyncUntil waits until the local metadata shows every acknowledged command, and returns an index that a reader
	// must reach to see them. An until of 0 is no deadline.
	SyncUntil(sc *host.Scope, until host.Time) (uint64, error)
	// Retry calls do, and repeats it for as long as a failure may be a temporary loss of the controllers.
	Retry(sc *host.Scope, doing string, do func() error) error

	// brokers lists the live brokers that have the listener, by id.
	brokers(meta metadata.Service, self Endpoint, listener string) []Endpoint
	// owner returns the leader of new partitions, or -1 if the controllers choose.
	owner(self int32) int32
	// quorum describes the controllers.
	quorum(sc *host.Scope, meta metadata.Service, self int32) (Quorum, error)
}

// Standalone is a controller in the broker's own process. Its metadata is always current, its errors are permanent,
// and it never fences the broker.
func Standalone() Controllers { return standalone{} }

type standalone struct{}

func (standalone) Failover() bool         { return false }
func (standalone) Pool() *rpc.Pool        { return nil }
func (standalone) owner(self int32) int32 { return self }

func (standalone) StartSession(*host.Scope, int64, SessionHooks) Session { return noLease{} }
func (standalone) SyncUntil(*host.Scope, host.Time) (uint64, error)      { return 0, nil }
func (standalone) Retry(_ *host.Scope, _ string, do func() error) error  { return do() }

func (standalone) brokers(_ metadata.Service, self Endpoint, _ string) []Endpoint {
	return []Endpoint{self}
}

// noLease is the session of a broker that needs no lease.
type noLease struct{}

func (noLease) Held() bool                 { return true }
func (noLease) WaitHeld(*host.Scope) error { return nil }
func (noLease) Stop()                      {}

// Clustered is a controller quorum, which may be unreachable for any length of time.
func Clustered(h host.Host, c Cluster) Controllers { return clustered{c, h} }

type clustered struct {
	Cluster
	h host.Host
}

func (clustered) Failover() bool    { return true }
func (clustered) owner(int32) int32 { return -1 }

func (c clustered) SyncUntil(sc *host.Scope, until host.Time) (uint64, error) {
	sc, cancel := sc.Child(until)
	defer cancel()
	endRead := peek.BeginMetadataRead(c.h)
	index, err := c.Sync(sc)
	if err == nil {
		endRead(index)
	}
	return index, err
}

// Pauses between attempts of what only needs the controllers to come back.
const (
	RetryMin = 50 * time.Millisecond
	RetryMax = 2 * time.Second
)

func (c clustered) Retry(sc *host.Scope, doing string, do func() error) error {
	retry := backoff.Exponential{Min: RetryMin, Max: RetryMax}
	for {
		err := do()
		if err == nil || sc.Err() != nil {
			return err
		}
		c.h.Log().Warn("waiting for the controllers", "to", doing, "error", err)
		if e := retry.Wait(sc, c.h); e != nil {
			return err
		}
	}
}

func (clustered) brokers(meta metadata.Service, _ Endpoint, listener string) []Endpoint {
	return registered(meta, true, listener)
}

// registered lists by id the brokers that have announced the listener: the live ones, or else the fenced ones.
func registered(meta metadata.Service, live bool, listener string) []Endpoint {
	var list []Endpoint
	meta.Read(func(s *metadata.State) {
		for _, x := range s.Brokers() {
			n, announced := endpointOn(x.ID, x.Endpoints, listener)
			if x.Live != live || x.Deregistered || !announced {
				continue
			}
			if x.Rack != "" {
				n.Rack = &x.Rack
			}
			list = append(list, n)
		}
	})
	return list
}
