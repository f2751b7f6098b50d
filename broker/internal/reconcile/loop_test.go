package reconcile

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/sim"
)

// things is a kind whose orphans behave as their names say.
type things struct {
	h    host.Host
	left []string
}

func (x *things) list() (list []Orphan[string]) {
	for _, name := range x.left {
		list = append(list, Orphan[string]{ID: name, Value: name})
	}
	return list
}

func (x *things) remove(sc *host.Scope, name string, _ host.Time) error {
	switch name {
	case "hangs":
		return x.h.Sleep(sc, 1000*time.Hour)
	case "fails":
		return errors.New("refused")
	}
	x.left = slices.DeleteFunc(x.left, func(other string) bool { return other == name })
	return nil
}

func TestAHungOrFailingRemovalBlocksNoOtherAndIsReported(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	full := &things{left: []string{"hangs", "waits for its place"}}
	other := &things{left: []string{"fails", "works"}}
	var loop *Loop
	m := w.Machine("broker")
	m.Boot(func(h host.Host, sc *host.Scope) {
		loop = New(h)
		full.h = h
		one := testPace
		one.AtOnce = 1
		Register(loop, Kind[string]{
			Name: "full", Failing: failing.WALRemove, Pace: one, List: full.list, Remove: full.remove,
		})
		Register(loop, Kind[string]{
			Name: "other", Failing: failing.ExclusiveQueue, Pace: testPace, List: other.list, Remove: other.remove,
		})
		_ = loop.Run(sc) // it ends with the machine
	})
	pass := func(d time.Duration) { require.NoError(t, w.RunUntil(w.Now().Add(d))) }
	reported := func() (tasks []failing.Task) {
		require.NoError(t, w.Do(m, func(h host.Host, _ *host.Scope) error {
			tasks = failing.Of(h.Log()).Failing()
			return nil
		}))
		return tasks
	}

	pass(time.Minute)
	require.Equal(t, []string{"fails"}, other.left)
	require.Equal(t, []failing.Task{failing.ExclusiveQueue}, reported())

	other.left = nil // somebody else has removed it
	pass(10 * time.Second)
	require.Empty(t, reported())

	other.left = []string{"new"}
	require.NoError(t, w.Do(m, func(host.Host, *host.Scope) error {
		loop.Wake("other")
		return nil
	}))
	pass(time.Second)
	require.Empty(t, other.left)

	pass(testPace.Timeout)
	require.Equal(t, []string{"hangs"}, full.left)
	require.NoError(t, w.Close())
}
