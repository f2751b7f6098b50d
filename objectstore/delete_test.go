package objectstore_test

import (
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

func numberedKeys(n int) []string {
	keys := make([]string, n)
	for i := range keys {
		keys[i] = strconv.Itoa(i)
	}
	return keys
}

func TestDeleteAllIsConcurrentAndBounded(t *testing.T) {
	var errs []error
	s := onSim(t, nil, func(sc *host.Scope, h host.Host, s *scripted) error {
		errs = objectstore.DeleteAll(sc, h, s, numberedKeys(161))
		return nil
	})
	require.Equal(t, make([]error, 161), errs)
	require.Equal(t, 10*time.Second, s.at[160].Sub(s.at[0]).Round(time.Second), "one key, then ten waves of 16")
}

func TestDeleteAllGivesUpOnAStoreThatIsDown(t *testing.T) {
	var errs []error
	s := onSim(t, slices.Repeat([]error{errFlaky}, 5000), func(sc *host.Scope, h host.Host, s *scripted) error {
		errs = objectstore.DeleteAll(sc, h, s, numberedKeys(5000))
		return nil
	})
	require.LessOrEqual(t, s.calls, 7)
	require.Len(t, errs, 5000)
	for _, err := range errs {
		require.ErrorIs(t, err, errFlaky)
	}
}

// partialBatches confirms every key of a batch but the first.
type partialBatches struct{ *scripted }

func (partialBatches) DeleteBatch(_ *host.Scope, keys []string) ([]bool, error) {
	return append([]bool{false}, slices.Repeat([]bool{true}, len(keys)-1)...), nil
}

func TestDeleteAllRetriesUnconfirmedKeysIndividually(t *testing.T) {
	var errs []error
	s := onSim(t, []error{nil, errFlaky}, func(sc *host.Scope, h host.Host, s *scripted) error {
		errs = objectstore.DeleteAll(sc, h, partialBatches{s}, numberedKeys(1500))
		return nil
	})
	want := make([]error, 1500)
	want[1000] = errFlaky
	require.Equal(t, want, errs)
	require.Equal(t, 2, s.calls)
}

// throttledOnce fails its first batch.
type throttledOnce struct {
	objectstore.Store
	batches int
}

func (s *throttledOnce) DeleteBatch(_ *host.Scope, keys []string) ([]bool, error) {
	s.batches++
	if s.batches == 1 {
		return nil, errors.New("slow down")
	}
	return slices.Repeat([]bool{true}, len(keys)), nil
}

func TestDeleteAllSendsAFailedBatchAgain(t *testing.T) {
	store := &throttledOnce{} // it has no Delete, so a single request would panic
	onSim(t, nil, func(sc *host.Scope, h host.Host, _ *scripted) error {
		return errors.Join(objectstore.DeleteAll(sc, h, store, numberedKeys(2500))...)
	})
	require.Equal(t, 4, store.batches)
}
