package pattern

import (
	"regexp"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestMatches(t *testing.T) {
	for _, c := range []struct{ expression, matching, others string }{
		{``, "a amq.gen", ""},
		{`^(?!amq\.).*`, "amq amqp x.amq.", "amq. amq.gen-1"},
		{`^(?!(amq\.)|(.*_fanout_)|(reply_)).*`, "nova fanout_", "amq.x q_fanout_1 reply_2"},
		{`^((?!dlq).)*$`, "dl orders", "dlq a.dlq.b"},
		{`.*(?<!\.dead)$`, "dead a.dead.b", "a.dead"},
		{`(?<=^eu\.)jobs(?=\d+\Z)`, "eu.jobs12", "xeu.jobs1 eu.jobs eu.jobs1x"},
		{`^(?=a(?!b(?<=ab)c))`, "a ab abd", "abc b"},
		{`(?i)^(?!TMP)`, "xtmp", "tmp Tmp1"},
		{`^[](?!]+$`, "(?!]", "P"},
		{`^\(?!\Q(?=\E$`, "!(?= (!(?=", "!"},
		{`^é..$`, "éé éab", "éa"},
		{`^(?=(a+)+$)(a*)*b?$`, "aa", strings.Repeat("a", 254) + "c"},
	} {
		p, err := Compile(c.expression)
		require.NoError(t, err, c.expression)
		for name := range strings.FieldsSeq(c.matching) {
			assert.True(t, p.Matches(name), "%s on %s", c.expression, name)
		}
		for name := range strings.FieldsSeq(c.others) {
			assert.False(t, p.Matches(name), "%s on %s", c.expression, name)
		}
	}
}

func TestRefusals(t *testing.T) {
	for _, expression := range []string{
		`*`, `(?!a`, `(a)\1`, `(?>a)`, `a*+`, `(abcde){1000}`, strings.Repeat("a", BytesMax+1),
	} {
		_, err := Compile(expression)
		assert.Error(t, err, expression)
	}
}

func drawExpression(t *rapid.T) string {
	parts := []string{"a", "b", "ab", ".", "a*", "(ab|ac|b)", "(a|bc)+", "[^a]?", "b{2}", "|"}
	return "(" + strings.Join(rapid.SliceOfN(rapid.SampledFrom(parts), 0, 4).Draw(t, "parts"), "") + ")"
}

func TestLookaroundsAgreeWithMatchingBothSidesOfEveryPosition(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		behind := drawExpression(t)
		ahead := drawExpression(t)
		name := rapid.StringMatching(`[abc]{0,6}`).Draw(t, "name")
		want := false
		for i := range len(name) + 1 {
			want = want || regexp.MustCompile(behind+"$").MatchString(name[:i]) &&
				!regexp.MustCompile("^"+ahead).MatchString(name[i:])
		}
		p, err := Compile("(?<=" + behind + ")(?!" + ahead + ")")
		require.NoError(t, err)
		require.Equal(t, want, p.Matches(name))
	})
}

// Go's regexp is the oracle for the expressions that it has. It also checks Prefix, on which permissions depend.
func FuzzCompile(f *testing.F) {
	f.Add(`^ab?$`, "a")
	f.Add(`^ab|c`, "c")
	f.Add(`(?m)^a$`, "b\na")
	f.Add(`^(?!a)\b`, "b")
	f.Fuzz(func(t *testing.T, expression, name string) {
		p, err := Compile(expression)
		if err != nil {
			return
		}
		got := p.Matches(name)
		if prefix, exact := p.Prefix(); got && exact {
			require.Equal(t, prefix, name)
		}
		oracle, err := regexp.Compile(expression)
		if err == nil && !strings.ContainsFunc(expression+name, func(r rune) bool { return r > unicode.MaxASCII }) {
			require.Equal(t, oracle.MatchString(name), got)
		}
	})
}
