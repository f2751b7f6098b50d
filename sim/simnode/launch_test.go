package simnode

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

func TestOnlyAnExitOfTheNodeItselfIsAFailure(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	m := w.Machine("weir")
	var failures []error
	p := Program{
		Config: func(h host.Host) node.Config {
			cfg := Small("weir:9092")
			cfg.Store = w.Store(h)
			return cfg
		},
		OnFailure: func(err error) { failures = append(failures, err) },
	}

	_, err := p.Start(w, m)
	require.NoError(t, err)
	m.Kill()
	require.Empty(t, failures, "after a kill")

	n, err := p.Start(w, m)
	require.NoError(t, err)
	require.NoError(t, w.Do(m, func(_ host.Host, sc *host.Scope) error { return n.Stop(sc) }))
	require.NoError(t, w.RunUntil(w.Now()+1))
	m.Kill()
	require.Empty(t, failures, "after a stop")

	refusal := errors.New("refused")
	p.Before = func(host.Host, *host.Scope) error { return refusal }
	_, err = p.Start(w, m)
	require.ErrorIs(t, err, refusal)
	require.Equal(t, []error{refusal}, failures)
}
