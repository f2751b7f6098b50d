package zonal

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
)

const (
	testObject    = "records"
	testTombstone = "tombstone"
)

// plainFormat has objects that say what they are.
type plainFormat struct{}

func (plainFormat) Prefix() string { return "" }

func (plainFormat) Key(sequence uint64) string { return fmt.Sprint(sequence) }

func (plainFormat) Sequence(key string) (uint64, bool) {
	sequence, err := strconv.ParseUint(key, 10, 64)
	return sequence, err == nil
}

func (plainFormat) Classify(_ uint64, object []byte) Content {
	return map[string]Content{testObject: Whole, testTombstone: Tombstone}[string(object)]
}

// fencingRig is the writer and the recoverer of one WAL with two zonal stores.
type fencingRig struct {
	sc       *host.Scope
	writer   *Writer
	recovery *Recovery
	bucket   string // what the bucket has at sequence 0
}

func withTwoStores(t *testing.T, test func(r *fencingRig)) {
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
		sc, cancel := sc.Child(h.Now().Add(time.Minute))
		defer cancel()
		var stores []*Store
		for _, id := range []ID{{1}, {2}} {
			name := fmt.Sprint("zone", id[0])
			objects, err := objectstore.WithPrefix(w.Store(h), name)
			if err != nil {
				return err
			}
			stores = append(stores, &Store{
				ID: id, Name: name, Objects: objects, Health: NewHealth(h),
				Identify: func(*host.Scope) (ID, error) { return id, nil },
			})
		}
		r := &fencingRig{sc: sc, writer: NewWriter(h, func() Limits { return Limits{} })}
		toBucket := func(sc *host.Scope, _ uint64, object []byte) error {
			err := h.Sleep(sc, time.Second) // so that a hedge does not win
			if err == nil {
				r.bucket = string(object)
			}
			return err
		}
		r.writer.Attach(plainFormat{}, toBucket)
		r.writer.Use(stores)
		r.recovery = &Recovery{Host: h, Stores: stores, Format: plainFormat{}, ToBucket: toBucket}
		test(r)
		return nil
	}))
}

func (r *fencingRig) put(plan *Plan) error { return r.writer.Put(r.sc, plan, 0, []byte(testObject)) }

func (r *fencingRig) resolve() (neverStored bool, err error) {
	return r.recovery.Resolve(r.sc, 0, []byte(testTombstone), false)
}

func TestARecoveryKeepsAnObjectThatCameFirst(t *testing.T) {
	withTwoStores(t, func(r *fencingRig) {
		assert.NoError(t, r.put(r.writer.Plan(1)))
		assert.Empty(t, r.bucket)
		neverStored, err := r.resolve()
		assert.NoError(t, err)
		assert.False(t, neverStored)
		assert.Equal(t, testObject, r.bucket)
	})
}

func TestATombstoneThatCameFirstFencesTheWriter(t *testing.T) {
	withTwoStores(t, func(r *fencingRig) {
		neverStored, err := r.resolve()
		assert.NoError(t, err)
		assert.True(t, neverStored)
		assert.ErrorIs(t, r.put(r.writer.Plan(1)), wal.ErrFenced)
		assert.Empty(t, r.bucket)
	})
}

// The list may have changed since the suspension, and a recovery would then not look in the stores of the plan.
func TestAnObjectThatWasPlannedBeforeASuspensionGoesToTheBucket(t *testing.T) {
	withTwoStores(t, func(r *fencingRig) {
		plan := r.writer.Plan(1)
		r.writer.Suspend()
		assert.NoError(t, r.put(plan))
		assert.Equal(t, testObject, r.bucket)
		assert.True(t, r.writer.Evacuated())
	})
}
