package rpc_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/sim"
)

func TestIdleConnectionStaysOpen(t *testing.T) {
	for _, method := range []rpc.Method{echo, echoAll} {
		var log strings.Builder
		on(t, sim.Config{Seed: 1, Log: &log}, serverConfig(), rpc.PoolConfig{Identity: alpha}, func(r *rig) error {
			for range 3 {
				_, err := r.p.Call(r.sc, addr, method, nil, time.Second)
				assert.NoError(t, err)
				assert.NoError(t, r.h.Sleep(r.sc, 100*time.Second))
			}
			assert.EqualValues(t, 1, r.p.Stats().Dials, "method %d", method)
			return r.h.Sleep(r.sc, time.Minute) // the pool now closes the link, which is no fault either
		})
		assert.NotContains(t, log.String(), "peer connection closed")
	}
}
