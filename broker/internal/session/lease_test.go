package session

import (
	"bytes"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// TestAFailedStartSaysWhyBeforeItWaits: that others take over may need a minute.
func TestAFailedStartSaysWhyBeforeItWaits(t *testing.T) {
	var log bytes.Buffer
	w := sim.New(sim.Config{Seed: 1, Log: &log})
	defer func() { require.NoError(t, w.Close()) }()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
		sup := supervisor.New(h)
		sup.Start(sc, nil)
		m := New(sup, 1, Config{}, nil, Standalone())
		m.yield(errors.New("no room"))
		return nil
	}))
	require.Contains(t, log.String(), `error="no room"`)
}
