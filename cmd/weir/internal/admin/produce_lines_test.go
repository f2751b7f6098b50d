package admin

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestLinesOf(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	for _, c := range []struct {
		name, input string
		want        []string
	}{
		{"nothing", "", nil},
		{"only a mark", "\ufeff", nil},
		{"one byte", "a", []string{"a"}},
		{"LF", "a\n\nb\n", []string{"a", "", "b"}},
		{"CRLF with a mark", "\ufeffa\r\n\r\nb\r\n", []string{"a", "", "b"}},
		{"CR within a line", "a\rb\n", []string{"a\rb"}},
		{"UTF-16LE", "\xff\xfe\xe9\x00\r\x00\n\x00b\x00", []string{"é", "b"}},
		{"UTF-16BE", "\xfe\xff\x00\xe9\x00\n", []string{"é"}},
		{"not UTF-8", "caf\xe9\n\xff\xfe\x00\n", []string{"caf\xe9", "\xff\xfe\x00"}},
		{"not UTF-8 after a mark", "\ufeffcaf\xe9\n", []string{"caf\xe9"}},
		{"a long line", long + "\n", []string{long}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got []string
			for in := range linesOf(t.Context(), strings.NewReader(c.input)) {
				require.NoError(t, in.err)
				got = append(got, in.text)
			}
			require.Equal(t, c.want, got)
		})
	}
}

func TestAFailedReadYieldsNoPartOfALine(t *testing.T) {
	broken := errors.New("broken")
	var got []line
	for in := range linesOf(t.Context(), io.MultiReader(strings.NewReader("whole\npa"), iotest.ErrReader(broken))) {
		got = append(got, in)
	}
	require.Equal(t, []line{{number: 1, text: "whole"}, {number: 2, err: broken}}, got)
}

func TestProduceSplitsKeysOrFails(t *testing.T) {
	t.Parallel()
	weir, _ := startCLI(t)
	for _, c := range []struct {
		topic, input string
		flags        []string
		stored, err  string
	}{
		{"windows", "\ufefftea:3\r\nmilk:\r\n", []string{"-K", ":", "-Z"}, `"key":"tea".*"value":"3".*\n.*"value":null`, ""},
		{"missing", "a,1\nb;2\nc,3\n", []string{"-K", ","}, `^.*"key":"a".*\n$`, `line 2 has no key separator ","`},
		{"default", "b;2\n", []string{"-K", ",", "-k", "k"}, `"key":"k".*"value":"b;2"`, ""},
		{"keyless", "b;2\n", []string{"-K", ",", "-k", ""}, `"key":null.*"value":"b;2"`, ""},
		{"unset", "a,1\n", []string{"-K", ""}, `^$`, "--key-separator: the value is empty"},
	} {
		weir.Run("topic create " + c.topic)
		_, err := weir.Try(c.input, append([]string{"produce", c.topic}, c.flags...)...)
		if c.err == "" {
			require.NoError(t, err, c.topic)
		} else {
			require.ErrorContains(t, err, c.err)
		}
		require.Regexp(t, c.stored, weir.Run("consume -e --json "+c.topic))
	}
}
