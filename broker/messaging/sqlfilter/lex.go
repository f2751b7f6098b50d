package sqlfilter

import (
	"regexp"
	"slices"
	"strings"
)

type tokenKind uint8

const (
	tokenEnd    tokenKind = iota
	tokenSymbol           // punctuation, a keyword in upper case, or a byte that begins no token
	tokenName
	tokenNumber
	tokenString
)

type token struct {
	kind tokenKind
	text string // of a string, without its quotes
	at   int    // byte offset in the expression
}

var (
	blankPattern  = regexp.MustCompile(`^(?s:\s|--[^\r\n]*|/\*.*?\*/)*`)
	tokenPatterns = []struct {
		kind    tokenKind
		pattern *regexp.Regexp
	}{
		{tokenName, regexp.MustCompile(`^[a-zA-Z_$][\w$]*`)},
		{tokenString, regexp.MustCompile(`^(?:'[^']*')+`)},
		{tokenNumber, regexp.MustCompile(`^(?:\d+[lL]|(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?)`)},
		{tokenSymbol, regexp.MustCompile(`^(?s:<>|<=|>=|.)`)},
	}
	keywords = strings.Fields("NOT AND OR BETWEEN IN TRUE FALSE NULL IS CONTAINS STARTSWITH ENDSWITH")
)

// scan returns the first token at or after an offset, and where it ends.
func scan(source string, at int) (_ token, end int) {
	at += len(blankPattern.FindString(source[at:]))
	for _, p := range tokenPatterns {
		text := p.pattern.FindString(source[at:])
		if text == "" {
			continue
		}
		t := token{p.kind, text, at}
		if p.kind == tokenString {
			t.text = strings.ReplaceAll(text[1:len(text)-1], "''", "'")
		} else if slices.Contains(keywords, strings.ToUpper(text)) {
			t = token{tokenSymbol, strings.ToUpper(text), at}
		}
		return t, at + len(text)
	}
	return token{at: at}, at
}
