package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/host"
)

func TestNoClientTakesTheWholeReserve(t *testing.T) {
	const allowance = 10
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
		var r producerReserve
		taken := 0
		for n := range 500 {
			if r.take(1, c.sender(n), allowance) {
				taken++
			}
		}
		require.Equal(t, c.want, taken, name)
		require.True(t, r.take(1, &Sender{"u", "other", "billing"}, allowance), name)
		r.renew(host.Time(time.Hour), time.Hour)
		require.False(t, r.take(1, c.sender(0), allowance), name)
		r.renew(host.Time(time.Hour+1), time.Hour)
		require.True(t, r.take(1, c.sender(0), allowance), name)
	}
}

func TestTheReserveIsBounded(t *testing.T) {
	var r producerReserve
	for n := range 2 * reserveAllowances {
		require.Equal(t, n < reserveAllowances, r.take(1, &Sender{Principal: fmt.Sprint(n)}, 1))
	}
}
