package replica

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

func TestNoClientTakesTheWholeReserve(t *testing.T) {
	const size = 10 * reserveAllowances
	letters := func(n int) string { return fmt.Sprintf("%c%c", 'a'+n%26, 'a'+n/26) }
	for name, c := range map[string]struct {
		sender func(n int) *Sender
		want   int
	}{
		"numbered ids": {func(n int) *Sender { return &Sender{"u", "h", fmt.Sprintf("sink-%d-f%xa", n, n*7919<<4)} }, 10},
		"random ids":   {func(n int) *Sender { return &Sender{"u", "h", letters(n)} }, 40},
		"many hosts":   {func(n int) *Sender { return &Sender{"u", letters(n), "sink"} }, 40},
		"the brokers":  {func(int) *Sender { return nil }, 10},
	} {
		withReserve(t, func(r *ClientReserve, sleep func(time.Duration)) {
			taken := 0
			for n := range 500 {
				if r.Take(c.sender(n), 1, size) {
					taken++
				}
			}
			assert.Equal(t, c.want, taken, name)
			assert.True(t, r.Take(&Sender{"u", "other", "billing"}, 1, size), name)
			for _, renewed := range []bool{false, true} {
				sleep(40 * time.Second)
				r.Renew(time.Minute)
				assert.Equal(t, renewed, r.Take(c.sender(0), 1, size), name)
			}
		})
	}
}

func TestTheReserveIsBounded(t *testing.T) {
	withReserve(t, func(r *ClientReserve, _ func(time.Duration)) {
		for n := range 2 * reserveAllowances {
			assert.Equal(t, n < reserveAllowances, r.Take(&Sender{Principal: strconv.Itoa(n)}, 7, 7*reserveAllowances))
		}
	})
}

func withReserve(t *testing.T, test func(r *ClientReserve, sleep func(time.Duration))) {
	t.Helper()
	w := sim.New(sim.Config{Seed: 1})
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
		var r ClientReserve
		r.Init(h)
		test(&r, func(d time.Duration) { assert.NoError(t, h.Sleep(sc, d)) })
		return nil
	}))
	require.NoError(t, w.Close())
}
