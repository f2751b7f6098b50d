package sqlfilter

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func sample(name string) (string, bool) {
	text, ok := map[string]string{
		"TAGS": "paid", "a": "3", "b": "10", "f": "1.5", "flag": "True", "name": "O'Brien", "big": "9007199254740993",
		"empty": "", "$_1": "-4",
	}[name]
	return text, ok
}

var results = map[value][]string{
	truth(true): {
		"TAGS = 'paid'", "TAGS is not null and TAGS in ('new', 'paid')", "TAGS NOT IN ('Paid')", "tags IS NULL",
		"a BETWEEN 0 AND 3", "a NOT BETWEEN 4 AND 5", "a BETWEEN f AND b", "a < b", "a = 3.0", "3L = a", "a <> '03'",
		"f > 1.", "f>=.15E1", "$_1 = -4", "$_1 < +0", "big > 9007199254740992", "flag = TRUE", "a = false",
		"name = 'O''Brien'", "empty = ''", "name CONTAINS 'Br'", "name STARTSWITH 'O'", "name NOT ENDSWITH 'O'",
		"a = 3 OR a = 1 AND b = 1", "none = 1 OR a = 3", "a = 3 OR name > 1", "NOT (a = 1)", "1 = 1", "TRUE",
		"a /* one */ = -- two\r\n\t3 /* three */", "a > 1 = TRUE", "none = other",
	},
	truth(false): {
		"a > 3", "a <= 2", "a <> 3", "empty IS NULL", "(a = 3 OR a = 1) AND b = 1", "none = 1 AND a = 1", "flag",
		"none CONTAINS 'x'", "none NOT CONTAINS 'x'", "name CONTAINS ''", "'x' = none", "TAGS = 'AND'",
	},
	unknown: {"none = 1", "none <> 'x'", "none NOT IN ('x')", "NOT (none > 1)", "none = 1 AND a = 3", "NULL", "-a < 0"},
	failure: {"name > 1", "f > 1", "NOT (name = 1)", "name > 1 OR a = 3", "name < TAGS", "empty = 0"},
}

func TestFiltersEvaluate(t *testing.T) {
	for want, expressions := range results {
		for _, expression := range expressions {
			f, err := Compile(expression)
			require.NoError(t, err, expression)
			require.Equal(t, want, f.root.eval(sample), expression)
			require.Equal(t, want == truth(true), f.Matches(sample), expression)
		}
	}
}

func nested(levels int) string {
	return strings.Repeat("(", levels) + "a = 3" + strings.Repeat(")", levels)
}

func TestBadFiltersAreExplained(t *testing.T) {
	for _, c := range [][2]string{
		{"", "at the end: expected a property"}, {"a = 'x", "at byte 5"}, {`a = "x"`, "single quotes"},
		{"a LIKE 'x%'", "at byte 3"}, {"a != 1", "at byte 3"}, {"(a = 1", "expected )"}, {"a = NULL", "IS NULL"},
		{"a > 'x'", "only numbers"}, {"a IN (1)", "single quotes"}, {"1 IN ('1')", "follow a property"},
		{"a BETWEEN 2 AND 1", "lower bound"}, {"a NOT > 1", "expected BETWEEN"}, {"a = 1 AND 2", "a condition"},
		{"a = 9223372036854775808", "too large"}, {"a = 1e999", "too large"}, {"a = 1 /*", "at byte 7"},
		{"\xff", "at byte 1"}, {nested(DepthMax + 1), "levels deep"}, {strings.Repeat("NOT ", 100) + "a", "levels deep"},
		{"a = 1" + strings.Repeat(" ", BytesMax), "the limit is"},
	} {
		_, err := Compile(c[0])
		require.ErrorContains(t, err, c[1], c[0])
	}
}

func TestFiltersMayReachTheLimits(t *testing.T) {
	for _, expression := range []string{nested(DepthMax), strings.Repeat("a=1 OR ", BytesMax/7-1) + "a=3"} {
		f, err := Compile(expression)
		require.NoError(t, err)
		require.True(t, f.Matches(sample))
	}
}

func FuzzFilter(f *testing.F) {
	for _, expression := range results[truth(true)] {
		f.Add(expression)
	}
	f.Fuzz(func(t *testing.T, expression string) {
		filter, err := Compile(expression)
		if err != nil {
			return
		}
		opposite, err := Compile("NOT (" + expression + "\n)")
		if err != nil {
			require.Regexp(t, "the limit is|levels deep", err.Error())
			return
		}
		require.False(t, filter.Matches(sample) && opposite.Matches(sample))
	})
}
