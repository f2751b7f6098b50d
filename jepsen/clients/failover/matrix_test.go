package main

import (
	"os"
	"testing"
)

func TestANewBinaryRepeatsOnlyWeirsRuns(t *testing.T) {
	m := matrix{common: plan{Dir: t.TempDir(), Clients: combine(libraries, variants), ServerFlags: []string{}}}
	for _, s := range []system{weir, kafka} {
		m.common.BinaryHash = "old"
		r := result{Plan: m.plan(s, kill, light, direct, fixed)}
		if err := os.Mkdir(r.Plan.Dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := r.save(); err != nil {
			t.Fatal(err)
		}
		if m.saved(r.Plan) == nil {
			t.Errorf("%s: an equal run is repeated", s)
		}
		m.common.BinaryHash = "new"
		repeated := m.saved(m.plan(s, kill, light, direct, fixed)) == nil
		if repeated != (s == weir) {
			t.Errorf("%s: repeated is %t with a new binary", s, repeated)
		}
	}
}
