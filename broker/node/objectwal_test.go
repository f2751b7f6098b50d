package node_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// objects has the node write its WAL to the object store, or not.
func (r *rig) objects(yes bool) {
	r.change = func(c *node.Config) { c.ObjectWAL = yes }
}

// produced appends n records to partition 0 and returns all that were, given what was before.
func (r *rig) produced(before []string, n int) []string {
	r.t.Helper()
	r.client(func(c *client) error {
		for range n {
			value := fmt.Sprintf("record %d", len(before))
			offset, err := c.produce(0, value)
			if err != nil {
				return err
			}
			require.EqualValues(r.t, len(before), offset)
			before = append(before, value)
		}
		return nil
	})
	return before
}

// reads requires that partition 0 has just these records.
func (r *rig) reads(want []string) {
	r.t.Helper()
	r.client(func(c *client) error {
		var got []string
		for len(got) < len(want) {
			more, end, err := c.fetch(0, int64(len(got)))
			if err != nil {
				return err
			}
			require.EqualValues(r.t, len(want), end)
			got = append(got, more...)
		}
		require.Equal(r.t, want, got)
		return nil
	})
}

// logs are the states of all WALs, by kind.
func (r *rig) logs(of metadatapb.WalKind) (states []metadatapb.WalState) {
	r.node.Metadata().Read(func(s *metadata.State) {
		for _, w := range s.WALs() {
			if w.Kind == of {
				states = append(states, w.State)
			}
		}
	})
	slices.Sort(states)
	return states
}

const (
	ofObjects = metadatapb.WalKind_WAL_KIND_OBJECT
	onVolume  = metadatapb.WalKind_WAL_KIND_VOLUME
	open      = metadatapb.WalState_WAL_STATE_OPEN
	released  = metadatapb.WalState_WAL_STATE_RELEASED
)

func TestARunWithoutAVolumeKeepsWhatItAcknowledged(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 1})
	r.objects(true)
	require.NoError(t, r.boot())
	r.client(func(c *client) error { return c.createTopic(testTopic, 1) })
	var all []string
	for round := range 4 {
		all = r.produced(all, 20)
		r.reads(all)
		if round%2 == 0 {
			r.m.KillWith(sim.LoseUnsynced)
		} else {
			require.NoError(t, r.stop())
		}
		require.NoError(t, r.boot())
		r.reads(all)
	}
	require.Equal(t, []metadatapb.WalState{open, released, released, released, released}, r.logs(ofObjects))
	require.Empty(t, r.logs(onVolume))
	require.NoError(t, r.w.RunUntil(r.w.Now()+host.Time(20*time.Second))) // several sweeps
	left := map[string]int{}
	for _, key := range r.w.Objects() {
		if rest, ours := strings.CutPrefix(key, "wal/"); ours {
			left[rest[:32]]++
		}
	}
	own := strings.ReplaceAll(r.node.Broker().Log().Identity().WAL.String(), "-", "")
	delete(left, own)
	require.Len(t, left, 4)
	for id, n := range left {
		require.Equal(t, 1, n, "released WAL %s has more left than its tombstone", id)
	}
	require.NoError(t, r.stop())
}

func TestAWALMayBeOfAnotherKindAtTheNextStart(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 2})
	require.NoError(t, r.boot())
	r.client(func(c *client) error { return c.createTopic(testTopic, 1) })
	var all []string
	for _, yes := range []bool{true, false, false, true, true, false} {
		all = r.produced(all, 5)
		r.m.KillWith(sim.LoseUnsynced)
		r.objects(yes)
		require.NoError(t, r.boot())
		r.reads(all)
	}
	require.Equal(t, []metadatapb.WalState{open, released, released}, r.logs(onVolume))
	require.NoError(t, r.stop())
}

// Damage to the only copy takes offline what it is part of, and nothing else: a start must not wait for an operator.
func TestADamagedWALOfObjectsKeepsNobodyFromStarting(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 3})
	r.objects(true)
	require.NoError(t, r.boot())
	r.client(func(c *client) error {
		if err := c.createTopic(testTopic, 2); err != nil {
			return err
		}
		for partition := range int32(2) {
			if _, err := c.produce(partition, "kept"); err != nil {
				return err
			}
		}
		return nil
	})
	var last string // the object with the record of partition 1
	for _, key := range r.w.Objects() {
		if strings.HasPrefix(key, "wal/") {
			last = key
		}
	}
	r.m.KillWith(sim.LoseUnsynced)
	r.w.FlipObject(last, 140, 1)
	for range 2 {
		require.NoError(t, r.boot())
		var refused error
		var got []string
		r.client(func(c *client) (err error) {
			_, refused = c.produce(1, "more")
			if got, _, err = c.fetch(0, 0); err != nil {
				return err
			}
			_, err = c.produce(0, "more")
			return err
		})
		require.Equal(t, codeError(56), refused, "KAFKA_STORAGE_ERROR")
		require.Contains(t, got, "kept")
		r.m.KillWith(sim.LoseUnsynced)
	}
}

// A ring with a hole is kept for people to look at, and no partition that is whole may be opened on it again.
func TestARingThatIsKeptHoldsNoStartBack(t *testing.T) {
	r := spoilt(t, 21)
	r.objects(true)
	for n := range 4 {
		require.NoError(t, r.boot(), "start %d", n)
		r.client(func(c *client) error {
			offset, err := c.produce(1, "more")
			require.EqualValues(t, 6+n, offset)
			return err
		})
		r.m.KillWith(sim.LoseUnsynced)
	}
}

// What is spoilt of an object costs its own entries, and not each read of the others a new search for it.
func TestASpoiltObjectOfManyEntriesIsUploaded(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 22})
	r.change = func(c *node.Config) { c.ObjectWAL, c.UploadAge = true, time.Hour }
	require.NoError(t, r.boot())
	r.client(func(c *client) error {
		if err := c.createTopic(testTopic, 2); err != nil {
			return err
		}
		for i := range 300 {
			if err := c.send(produceRequest(testTopic, int32(i%2), strings.Repeat("x", 100))); err != nil {
				return err
			}
		}
		for range 300 {
			if _, err := c.receive(); err != nil {
				return err
			}
		}
		return nil
	})
	var largest string
	size := 0
	for _, key := range r.w.Objects() {
		if b, _ := r.w.Object(key); strings.HasPrefix(key, "wal/") && len(b) > size {
			largest, size = key, len(b)
		}
	}
	r.m.KillWith(sim.LoseUnsynced)
	r.w.FlipObject(largest, size/2, 1)
	r.objects(true)
	before := r.w.Now()
	require.NoError(t, r.boot())
	require.Less(t, r.w.Now()-before, host.Time(10*time.Second))
	require.NoError(t, r.stop())
}

// An object that is lost takes offline what needs it, and nothing else.
func TestALostObjectKeepsNobodyFromStartingWithoutAVolume(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 6})
	r.change = func(c *node.Config) { c.ObjectWAL, c.UploadAge = true, time.Second }
	require.NoError(t, r.boot())
	r.client(func(c *client) error { return c.createTopic(testTopic, 2) })
	all := r.produced(nil, 3)
	uploaded := func() []string {
		return slices.DeleteFunc(r.w.Objects(), func(key string) bool {
			return strings.HasPrefix(key, "wal/") || strings.HasPrefix(key, "clusters/")
		})
	}
	require.NoError(t, r.w.Run(func() bool { return len(uploaded()) > 0 }))
	r.client(func(c *client) error {
		_, err := c.produce(1, "of the other partition")
		return err
	})
	r.produced(all, 1) // which only the WAL has when its broker is killed
	r.m.KillWith(sim.LoseUnsynced)
	for _, key := range uploaded() {
		r.w.DeleteObject(key)
	}
	r.w.After(host.Time(5*time.Minute), func() {
		if r.node == nil {
			r.ended = errors.New("the start waits for an operator")
		}
	})
	require.NoError(t, r.boot())
	r.client(func(c *client) error {
		values, _, err := c.fetch(1, 0)
		require.Equal(t, []string{"of the other partition"}, values)
		return err
	})
}
