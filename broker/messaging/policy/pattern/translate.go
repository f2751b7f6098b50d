package pattern

import (
	"regexp"
	"slices"
	"strings"
)

type lookaroundKind struct {
	opening        string
	groupName      string // longer than PCRE allows, so that no expression from RabbitMQ has it
	ahead, negated bool
}

var lookaroundKinds = []lookaroundKind{
	{opening: "(?=", groupName: "group_that_stands_for_a_positive_lookahead", ahead: true},
	{opening: "(?!", groupName: "group_that_stands_for_a_negative_lookahead", ahead: true, negated: true},
	{opening: "(?<=", groupName: "group_that_stands_for_a_positive_lookbehind"},
	{opening: "(?<!", groupName: "group_that_stands_for_a_negative_lookbehind", negated: true},
}

// token finds the openings of lookarounds, and all the places where the same characters mean something else.
var token = regexp.MustCompile(`(?s)` + strings.Join([]string{
	`\\Q.*?(\\E|$)`,                          // quoted text
	`\\.`,                                    // an escape
	`\[\^?\]?(\[:\^?[a-z]+:\]|\\.|[^\]])*\]`, // a character class
	`\(\?<?[=!]`,
}, "|"))

// translate rewrites a PCRE expression for Go's parser. Each byte becomes a rune, and each lookaround a named group.
func translate(expression string) string {
	runes := make([]rune, len(expression))
	for i := range runes {
		runes[i] = rune(expression[i])
	}
	return token.ReplaceAllStringFunc(string(runes), func(text string) string {
		kind := slices.IndexFunc(lookaroundKinds, func(k lookaroundKind) bool { return k.opening == text })
		switch {
		case kind >= 0:
			return "(?P<" + lookaroundKinds[kind].groupName + ">"
		case text == `\Z`: // the two differ only before a final line break, which RabbitMQ removes from names
			return `\z`
		}
		return text
	})
}
