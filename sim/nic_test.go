package sim_test

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

// transferCase is one transfer of the machine "node". Each byte counts for 1,000, against 1,000,000 per second.
type transferCase struct {
	kind    string // put, get, send or receive
	bytes   int
	timeout time.Duration
	want    time.Duration // until it ends
}

func (c transferCase) run(w *sim.World, h host.Host, sc *host.Scope) error {
	p := make([]byte, c.bytes)
	if c.timeout > 0 {
		child, cancel := sc.Child(h.Now().Add(c.timeout))
		defer cancel()
		sc = child
	}
	switch c.kind {
	case "put":
		return w.Store(h).Put(sc, "new", objectstore.BytesBody(p))
	case "get":
		return w.Store(h).GetRange(sc, "old", 0, p)
	}
	peer := w.Machine("peer").Host()
	l, err := peer.Network().Listen("peer:0")
	if err != nil {
		return err
	}
	conn, err := h.Network().Dial(sc, l.Addr())
	if err != nil {
		return err
	}
	request, response := p, p[:1]
	if c.kind == "receive" {
		request, response = response, request
	}
	peer.Go(nil, "serve", func(sc *host.Scope) {
		far, err := l.Accept(sc)
		if err == nil {
			_, err = io.ReadFull(far, request)
		}
		if err == nil {
			_, err = far.Write(response)
		}
		w.Fail(err)
	})
	if _, err := conn.Write(request); err != nil {
		return err
	}
	_, err = io.ReadFull(conn, response)
	return err
}

func TestTransfersShareAMachinesBandwidth(t *testing.T) {
	const s = time.Second
	for name, cases := range map[string][]transferCase{
		"alone":                       {{"put", 1000, 0, s}},
		"egress is shared":            {{"put", 1000, 0, 2 * s}, {"send", 1000, 0, 2 * s}},
		"ingress is shared":           {{"get", 1000, 0, 2 * s}, {"receive", 2000, 0, 3 * s}},
		"directions are independent":  {{"put", 1000, 0, s}, {"get", 1000, 0, s}},
		"small overtakes large":       {{"put", 5000, 0, 5 * s}, {"send", 1, 0, 0}},
		"cancelling frees bandwidth":  {{"put", 9000, s, s}, {"put", 1500, 0, 2 * s}},
		"longer than a store timeout": {{"put", 30_000, 0, 30 * s}},
	} {
		t.Run(name, func(t *testing.T) {
			w := sim.New(sim.Config{
				Seed: 1, WireSize: func(_ sim.Op, p []byte) int64 { return 1000 * int64(len(p)) },
				Store: sim.StoreConfig{Rate: 100e9}, // so that only the machine limits a call
			})
			w.PutObject("old", make([]byte, 1000))
			w.Machine("peer").Boot(nil)
			node := w.Machine("node")
			node.SetBandwidth(1_000_000)
			node.Boot(nil)
			took, errs := make([]time.Duration, len(cases)), make([]error, len(cases))
			var want [2]int64
			for i, c := range cases {
				node.Host().Go(nil, c.kind, func(sc *host.Scope) {
					errs[i] = c.run(w, node.Host(), sc)
					took[i] = w.Now().Sub(0)
				})
			}
			require.NoError(t, w.Run(nil))
			for i, c := range cases {
				require.Equal(t, c.timeout > 0, errs[i] != nil, "%s: %v", c.kind, errs[i])
				require.InDelta(t, c.want.Seconds(), took[i].Seconds(), 0.05, c.kind)
				if c.timeout > 0 {
					c.bytes = 500 // half of the link for one second
				}
				want[map[string]int{"get": 1, "receive": 1}[c.kind]] += 1000 * int64(c.bytes)
			}
			sent, received := node.Transferred()
			require.InDeltaSlice(t, want[:], []int64{sent, received}, 1010)
			require.NoError(t, w.Close())
		})
	}
}

func TestSmoothingShortensTransfersWithinTheBandwidth(t *testing.T) {
	sent := map[string]int{}
	w := sim.New(sim.Config{
		Seed: 1, WireSize: func(_ sim.Op, p []byte) int64 { return 1000 * int64(len(p)) },
		Smoothing: sim.Smoothing{Parts: 10, Largest: 1_000_000, Backlog: 2 * time.Second},
		Hooks:     sim.Hooks{OnSend: func(from, to string, p []byte) { sent[from+">"+to] += len(p) }},
	})
	w.Machine("peer").Boot(nil)
	w.Machine("node").SetBandwidth(1_000_000)
	var ended []float64
	require.NoError(t, w.Do(w.Machine("node"), func(h host.Host, sc *host.Scope) error {
		for range 20 {
			if err := (transferCase{kind: "send", bytes: 1000}).run(w, h, sc); err != nil {
				return err
			}
			ended = append(ended, w.Now().Sub(0).Seconds())
		}
		return nil
	}))
	require.InDelta(t, 0.2, ended[0], 0.01, "a tenth, on half of the link")
	require.InDelta(t, 19, ended[19], 1, "at most the backlog is outstanding")
	require.Equal(t, map[string]int{"node>peer": 20_000, "peer>node": 20}, sent)
	require.NoError(t, w.Close())
}
