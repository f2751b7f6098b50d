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
		}, isThreaded)
		require.NoError(t, err)
		require.Equal(t, want, got, product)
	}
}

func TestOnlyTestsThatDoLessUnderShortAreSampled(t *testing.T) {
	const tests = `package p
		func seeds() int { return testtier.Pick(2, 20) }
		func TestThroughAHelper() { go run(seeds()) }
		func TestLong() { testtier.Long(t) }
		func TestProperty() { rapid.Check(t, holds) }
		func TestAlwaysWhole() { testtier.Whole(t) }
		func TestPlain() { sim.New() }`
	got, err := selectTests(fstest.MapFS{"p_test.go": {Data: []byte(tests)}}, isSampled)
	require.NoError(t, err)
	require.Equal(t, []string{"TestLong", "TestProperty", "TestThroughAHelper"}, got)
}
