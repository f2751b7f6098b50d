package kafka

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/frontend/metering"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// TestWhatWasReadLastIsAnsweredByTheReader: a responder found nothing to answer, a request was queued, the reader
// ended, and only then the responder let go. In the simulator these do not happen at once, so it is put there.
func TestWhatWasReadLastIsAnsweredByTheReader(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
		sup := supervisor.New(h)
		sup.Start(sc, nil)
		member := session.New(sup, 1, session.Config{}, nil, session.Standalone())
		topics := replica.NewTopics(h, member, nil, nil, nil)
		counters := &stats.Counters{}
		cfg := frontend.Config{RequestMemory: 100, Meter: &metering.Meter{}}
		cfg.Transfers = frontend.NewTransfers(sup.Host, cfg.RequestMemory)
		gateway := frontend.NewGateway(sup, cfg, nil, topics, counters)
		var accepted host.Future[*frontend.Conn]
		accepted.Init(h)
		protocol := frontend.Protocol{Serve: func(c *frontend.Conn) { accepted.Complete(c, nil) }}
		if _, err := gateway.Bind(protocol, frontend.Listener{Listen: "m:1"}, ""); err != nil {
			return err
		}
		sup.Go("accept", gateway.Accept)
		client, err := h.Network().Dial(sc, "m:1")
		if err != nil {
			return err
		}
		nc, err := accepted.Wait(sc, 0)
		if err != nil {
			return err
		}
		s := NewServer(gateway, Config{}, Backend{Member: member, Topics: topics}, counters)
		c := &conn{srv: s, client: nc, nc: nc.Conn, sc: nc.Scope}
		c.open()
		require.NoError(t, nc.Pipeline.Acquire(sc, s.requestMemory, 60))
		last := &call{conn: c, key: -1, bytes: 60, done: true, refused: reply{bufs: [][]byte{[]byte("answer")}}}
		last.memory = s.requestMemory
		c.answers.push(last)
		c.end()
		require.True(t, s.requestMemory.TryAcquire(100), "its memory is free")
		require.Zero(t, counters.Connections.Load())
		got, err := io.ReadAll(client)
		require.Equal(t, "answer", string(got))
		require.ErrorIs(t, err, host.ErrReset, "one answer is too few for an end in order")
		return nil
	}))
}
