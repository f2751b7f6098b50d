package main

import (
	"os"
	"path/filepath"
	"time"

	"github.com/weirmq/weir/internal/bench/mems3"
)

const (
	firstByte   = 30 * time.Millisecond
	requestRate = 80e6 // bytes per second, in either direction
)

// delayedStore is the store of the cases that read a backlog. It limits each request's bandwidth, as a cloud bucket
// does, and has no random tail, which would hide the effect of one client on another.
type delayedStore struct {
	*mems3.Store
	config string // file for --objstore-config
}

func startDelayedStore(dir string) (*delayedStore, error) {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return nil, err
	}
	store := mems3.Start(mems3.Latency{FirstByte: firstByte, BytesPerSecond: requestRate})
	config := filepath.Join(dir, "objstore.yaml")
	if err := os.WriteFile(config, []byte(mems3.Config(store.Addr())), 0o600); err != nil {
		store.Close()
		return nil, err
	}
	return &delayedStore{store, config}, nil
}

func (s *delayedStore) gets() int64     { return s.Counts().Of(mems3.Get).Requests }
func (s *delayedStore) putBytes() int64 { return s.Counts().Of(mems3.Put).Bytes }

// pacer holds a flow to an average rate since its start.
type pacer struct {
	rate float64
	due  time.Time
}

func newPacer(bytesPerSecond float64) *pacer { return &pacer{bytesPerSecond, time.Now()} }

func (p *pacer) pass(bytes int) {
	p.due = p.due.Add(time.Duration(float64(bytes) / p.rate * float64(time.Second)))
	if wait := time.Until(p.due); wait >= time.Millisecond {
		time.Sleep(wait)
	}
}
