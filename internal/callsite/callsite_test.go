package callsite_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

func TestAStepGivesOneCallItsOutcome(t *testing.T) {
	refused, unknown := errors.New("refused"), errors.New("unknown")
	const never = time.Duration(-1)
	for name, c := range map[string]struct {
		kind              fault.Kind
		arg               uint64
		err               error
		applied, returned time.Duration
	}{
		"refused":       {fault.CallFailed, 0, refused, never, 0},
		"request lost":  {fault.CallFailed, 1, unknown, never, 0},
		"last attempt":  {fault.CallFailed, 2, callsite.ErrLastAttempt, never, 0},
		"slow request":  {fault.CallSlow, 0, nil, time.Second, time.Second},
		"slow response": {fault.CallSlow, 1, nil, 0, time.Second},
		"applied late":  {fault.CallLate, 0, unknown, time.Second, 0},
		"response lost": {fault.CallLate, 1, unknown, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			step := fault.Step{Nth: 2, Target: string(callsite.TxnMarker), Kind: c.kind, For: time.Second, Arg: c.arg}
			w := sim.New(sim.Config{Plan: fault.Plan{step}})
			defer func() { require.NoError(t, w.Close()) }()
			var faults []callsite.Fault
			var got error
			applied, returned := never, never
			require.NoError(t, w.Do(w.Machine("weir"), func(h host.Host, sc *host.Scope) error {
				for _, site := range []callsite.Site{callsite.TxnMarker, callsite.TxnEnd, callsite.TxnMarker} {
					faults = append(faults, callsite.Begin(h, site))
				}
				began := h.Now()
				elapsed := func() time.Duration { return h.Now().Sub(began).Round(100 * time.Millisecond) }
				_, got = callsite.Call[int]{
					Host: h, Refused: refused, Unknown: unknown, Background: sc, Timeout: time.Second,
					Run: func(*host.Scope) (int, error) {
						applied = elapsed()
						return 1, nil
					},
				}.Inject(sc, faults[2])
				returned = elapsed()
				return h.Sleep(sc, time.Minute)
			}))
			require.Equal(t, make([]callsite.Fault, 2), faults[:2])
			require.ErrorIs(t, got, c.err)
			require.Equal(t, []time.Duration{c.applied, c.returned}, []time.Duration{applied, returned})
		})
	}
}
