package fenceprobe

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// ErrNotAtomic is wrapped by the error of a store that cannot fence.
var ErrNotAtomic = errors.New("its conditional writes (If-None-Match) are not atomic")

// UpgradeAdvice is the remedy for ErrNotAtomic that applies to every use of a store.
const UpgradeAdvice = "Upgrade the store's server to a version with atomic conditional writes (see " +
	"docs/reference/object-stores.md)"

// Keys is the number of keys for which Check lets writers race.
const Keys = rounds

// Every start of a broker pays for the test: 32 small PUTs, in the time of two rounds.
const (
	rounds           = 8
	concurrentRounds = 4
	writersPerRound  = 4
)

// Check races conditional writes against each other, and deletes its test objects. It retries requests that fail until
// sc ends, because a server waits for a store that is away.
func Check(sc *host.Scope, h host.Host, store objectstore.Store) error {
	store = objectstore.WithRetry(h, store, objectstore.Policy{Attempt: 15 * time.Second, Max: time.Second})
	var nonce [16]byte
	h.Secret(nonce[:])
	results := make([]error, rounds)
	err := fanout.Each(sc, h, rounds, concurrentRounds, func(sc *host.Scope, round int) error {
		key := fmt.Sprintf("probe/%x-%d", nonce, round)
		// A returned error would cancel the other rounds, and leave their objects behind.
		results[round] = race(sc, h, store, key)
		_ = store.Delete(sc, key) // a leftover is harmless, and objectstore.Probe has tested deletes
		return nil
	})
	for _, result := range results {
		if errors.Is(result, ErrNotAtomic) {
			return result
		}
		if result != nil {
			err = fmt.Errorf("test overlapping conditional writes: %w", result)
		}
	}
	return err
}

// race lets several writers create one key at the same time, each with its own content.
func race(sc *host.Scope, h host.Host, store objectstore.Store, key string) error {
	start := h.Now()
	outcomes := make([]error, writersPerRound)
	err := fanout.Each(sc, h, writersPerRound, writersPerRound, func(sc *host.Scope, writer int) error {
		outcomes[writer] = store.PutIfAbsent(sc, key, pausedBody{h: h, start: start, content: contentOf(writer)})
		if errors.Is(outcomes[writer], objectstore.ErrExists) {
			return nil
		}
		return outcomes[writer]
	})
	if err != nil {
		return err
	}
	winners := 0
	for _, outcome := range outcomes {
		if outcome == nil {
			winners++
		}
	}
	switch winners {
	case 0: // a proxy has repeated the winner's request, so this round shows nothing
		return nil
	case 1:
		return checkWinnerStays(sc, store, key, outcomes)
	}
	return fmt.Errorf("%s cannot fence a broker: %w: %d of %d overlapping writes of one key succeeded",
		store.Name(), ErrNotAtomic, winners, writersPerRound)
}

// checkWinnerStays detects a store that refuses a write after it has stored it. Only the exact content of a loser
// counts, so that a corrupted response cannot condemn a good store.
func checkWinnerStays(sc *host.Scope, store objectstore.Store, key string, outcomes []error) error {
	stored := make([]byte, contentBytes)
	if err := store.GetRange(sc, key, 0, stored); err != nil {
		return err
	}
	for writer, outcome := range outcomes {
		if outcome != nil && bytes.Equal(stored, contentOf(writer)) {
			return fmt.Errorf("%s cannot fence a broker: %w: a refused write replaced the one that succeeded",
				store.Name(), ErrNotAtomic)
		}
	}
	return nil
}
