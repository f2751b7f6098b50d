package trial

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGoroutineHeadersAreRead(t *testing.T) {
	const state = "chan receive (durable), synctest bubble 1"
	const stack = "main.work()\n\t/app/main.go:7 +0x1d"
	for name, c := range map[string]struct{ header, machine, note string }{
		"no labels":    {`goroutine 7 [` + state + `]:`, "", ""},
		"with threads": {`goroutine 7 gp=0xc000 m=nil [` + state + `]:`, "", ""},
		"labels":       {`goroutine 7 [` + state + `] {note: "a]: \"b", test.machine: 12}:`, "12", `a]: "b`},
		"a label in a value": {
			`goroutine 7 [` + state + `] {note: "test.machine: 3", other.test.machine: 4}:`, "", "test.machine: 3",
		},
	} {
		t.Run(name, func(t *testing.T) {
			outside := `goroutine 1 [running] {note: "synctest bubble 1"}:` + "\n" + stack
			found := InBubble(outside + "\n\n" + c.header + "\n" + stack)
			require.Len(t, found, 1)
			require.Equal(t, state, found[0].state)
			require.Equal(t, stack, found[0].stack)
			require.Equal(t, c.machine, found[0].Label("test.machine"))
			require.Equal(t, c.note, found[0].Label("note"))
		})
	}
}
