package transfer_test

import (
	"bytes"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/transfer"
	"github.com/weirmq/weir/sim"
)

const budgetBytes = 1 << 20

// rig is a budget on a simulated machine, which runs one task at a time.
type rig struct {
	h      host.Host
	sc     *host.Scope
	budget *transfer.Budget
	peak   int64
}

func simulate(t require.TestingT, test func(*rig)) {
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
		sc, cancel := sc.Child(0)
		defer cancel()
		test(&rig{h: h, sc: sc, budget: transfer.NewBudget(h, budgetBytes)})
		return nil
	}))
}

func (r *rig) idle(d time.Duration) { _ = r.h.Sleep(r.sc, d) }

// sender sends the first bytes of a body promptly, and then one byte a second.
type sender struct {
	r             *rig
	sc            *host.Scope
	prompt        int
	rest          []byte
	done, evicted bool
}

func (s *sender) Read(p []byte) (int, error) {
	s.r.peak = max(s.r.peak, s.r.budget.Used())
	n, pause := min(len(p), s.prompt, 32<<10), time.Millisecond
	if n <= 0 {
		n, pause = 1, time.Second
	}
	if err := s.r.h.Sleep(s.sc, pause); err != nil {
		return 0, err
	}
	copy(p, s.rest[:n])
	s.rest = s.rest[n:]
	s.prompt -= n
	return n, nil
}

var text = bytes.Repeat([]byte("seven b"), budgetBytes)

func (r *rig) send(owner string, size, prompt int) *sender {
	sc, cancel := r.sc.Child(0)
	s := &sender{r: r, sc: sc, prompt: prompt, rest: text}
	hold := r.budget.NewHold(owner, transfer.NewPeer(r.h, transfer.Patience, func() {
		s.evicted = true
		cancel()
	}))
	r.h.Go(sc, "read", func(sc *host.Scope) {
		defer hold.Release()
		body, err := hold.Read(sc, s, transfer.Body{Size: size})
		s.done = err == nil && bytes.Equal(body, text[:size])
	})
	return s
}

func TestOnlyBytesThatArriveTakeMemory(t *testing.T) {
	for _, sent := range []int{0, 1, 5000, 300_000} {
		simulate(t, func(r *rig) {
			s := r.send("a", 4*budgetBytes, sent)
			r.idle(time.Minute)
			assert.LessOrEqual(t, r.peak, int64(2*sent))
			assert.False(t, s.evicted, "nobody waits for its memory")
		})
	}
}

func TestPartlyReadBodiesAllFinishWithinTheBudget(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		sizes := rapid.SliceOfN(rapid.SampledFrom([]int{1, 9000, 300_001, budgetBytes + 1}), 1, 16).Draw(t, "sizes")
		owners := rapid.IntRange(1, 4).Draw(t, "owners")
		simulate(t, func(r *rig) {
			var senders []*sender
			for i, size := range sizes {
				senders = append(senders, r.send(fmt.Sprint(i%owners), size, size))
			}
			r.idle(time.Second)
			for _, s := range senders {
				assert.True(t, s.done)
			}
			assert.LessOrEqual(t, r.peak, int64(2*budgetBytes+1), "the budget and one overdraft")
			assert.Zero(t, r.budget.Used())
		})
	})
}

func TestStalledSendersLeaveRoomOrAreCutOff(t *testing.T) {
	for _, neighbour := range []struct {
		owner  string
		size   int
		within time.Duration
	}{
		{"light", 200 << 10, 100 * time.Millisecond},
		{"heavy", 10 << 10, 100 * time.Millisecond},
		{"heavy", 100 << 10, 100 * time.Millisecond},
		{"heavy", 256 << 10, 4 * time.Second},
		{"light", 2 * budgetBytes, 2 * time.Second},
	} {
		simulate(t, func(r *rig) {
			for range 40 {
				r.send("heavy", 256<<10, 200<<10)
			}
			r.idle(100 * time.Millisecond)
			s := r.send(neighbour.owner, neighbour.size, neighbour.size)
			r.idle(neighbour.within)
			assert.True(t, s.done, "%+v", neighbour)
		})
	}
}

func TestForcedBytesHoldBackOnlyTheLargeTransfersOfTheirOwner(t *testing.T) {
	simulate(t, func(r *rig) {
		unread := r.budget.NewHold("a", nil)
		unread.Force(2 * budgetBytes)
		next := r.budget.NewHold("a", nil)
		assert.ErrorIs(t, next.Resize(r.sc, r.h.Now().Add(time.Second), 100<<10, 100<<10), transfer.ErrNoRoom)
		assert.True(t, next.TryResize(10<<10))
		assert.True(t, r.budget.NewHold("b", nil).TryResize(budgetBytes))
		unread.Release()
		assert.True(t, next.TryResize(100<<10))
	})
}

func TestOnlyAnOpenEndedBodyMayEndEarly(t *testing.T) {
	simulate(t, func(r *rig) {
		hold := r.budget.NewHold("a", transfer.NewPeer(r.h, transfer.Patience, nil))
		got, err := hold.Read(r.sc, bytes.NewReader(text[:9000]), transfer.Body{Size: 1 << 30, OpenEnded: true})
		assert.NoError(t, err)
		assert.Equal(t, text[:9000], got)
		_, err = hold.Read(r.sc, bytes.NewReader(text[:9000]), transfer.Body{Size: 9001})
		assert.ErrorIs(t, err, io.EOF)
	})
}

// generousPool lends buffers of one capacity, whatever size is asked for.
type generousPool struct{ capacity, lent int }

func (p *generousPool) Get(size int) []byte {
	p.lent++
	return make([]byte, size, p.capacity)
}

func (*generousPool) Put([]byte) {}

func TestABodyGrowsWithinABufferThatHasRoom(t *testing.T) {
	const size = 300_001
	simulate(t, func(r *rig) {
		pool := &generousPool{capacity: size}
		hold := r.budget.NewHold("a", transfer.NewPeer(r.h, transfer.Patience, nil))
		got, err := hold.Read(r.sc, bytes.NewReader(text[:size]), transfer.Body{Size: size, Buffers: pool})
		assert.NoError(t, err)
		assert.Equal(t, text[:size], got)
		assert.Equal(t, 1, pool.lent)
		assert.EqualValues(t, size, r.budget.Used(), "the whole size is still admitted")
	})
}
