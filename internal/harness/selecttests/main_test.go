package main

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestOnlyTestsWithThreadsAreSelected(t *testing.T) {
	const tests = `package p
		type rig struct{}
		func (*rig) start() { oshost.New() }
		func newRig() *rig { return newRig() }
		func TestGoroutine() { go work() }
		func TestRealHost() { newRig().start() }
		func TestSimulated() { var mu sync.Mutex; sim.New().newRig() }
		type plain struct{}
		func (plain) newRig(rig int) {}
		func TestPlain() { var p plain }`
	for product, want := range map[string][]string{
		"var mu sync.Mutex":          {"TestGoroutine", "TestRealHost"},
		"func Serve() { go work() }": {"TestGoroutine", "TestPlain", "TestRealHost"},
	} {
		got, err := selectTests(fstest.MapFS{
			"p.go":      {Data: []byte("package p\n" + product)},
			"p_test.go": {Data: []byte(tests)},
		})
		require.NoError(t, err)
		require.Equal(t, want, got, product)
	}
}
