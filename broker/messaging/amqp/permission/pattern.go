package permission

import (
	"regexp/syntax"
	"slices"
	"strings"
)

const (
	// patternBytesMax bounds a regular expression, and expansionBytesMax all its alternatives together.
	patternBytesMax   = 8 << 10
	expansionBytesMax = 16 << 10
	// classMax bounds the characters of a class, each of which becomes an ACL.
	classMax = 64
)

// These marks stand for operators in an alternative. They cannot occur in UTF-8.
const (
	beginMark   = "\xff" // ^
	endMark     = "\xfe" // $
	anyCharMark = "\xfd" // .
	anyTextMark = "\xfc" // .*
)

// selector is one name, or all names with a prefix.
type selector struct {
	text   string
	prefix bool
}

func everything() selector { return selector{prefix: true} }

func (s selector) covers(other selector) bool {
	return s == other || s.prefix && strings.HasPrefix(other.text, s.text)
}

// nameSet is the names that any of its selectors matches.
type nameSet []selector

func (set nameSet) covers(other selector) bool {
	return slices.ContainsFunc(set, func(s selector) bool { return s.covers(other) })
}

func (set nameSet) coversAll(others nameSet) bool {
	return !slices.ContainsFunc(others, func(s selector) bool { return !set.covers(s) })
}

// parsePattern returns names that a pattern matches, and whether it matches no others. RabbitMQ searches for the
// pattern anywhere in a name, and takes the empty pattern for ^$. Names are not empty, and have no line breaks.
func parsePattern(pattern string) (set nameSet, exact bool) {
	if pattern == "" || len(pattern) > patternBytesMax {
		return nil, pattern == ""
	}
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return nil, false
	}
	alternatives := expand(tree)
	exact = alternatives != nil
	for _, alternative := range alternatives {
		s, whole := selectorOf(alternative)
		exact = exact && whole
		if s != (selector{}) && !set.covers(s) {
			set = append(slices.DeleteFunc(set, s.covers), s)
		}
	}
	return set, exact || set.covers(everything())
}

// selectorOf is parsePattern for one alternative. The zero selector matches nothing.
func selectorOf(alternative string) (_ selector, exact bool) {
	text, anchored := strings.CutPrefix(alternative, beginMark)
	text, closed := strings.CutSuffix(text, endMark)
	text, openEnd := strings.CutSuffix(text, anyTextMark)
	text, openStart := strings.CutPrefix(text, anyTextMark)
	anchored = anchored && !openStart
	closed = closed && !openEnd
	if (text == "" || text == anyCharMark) && (!anchored || !closed) {
		return everything(), true
	}
	for _, mark := range []string{beginMark, endMark, anyTextMark} {
		if strings.Contains(text, mark) {
			return selector{}, false
		}
	}
	// RabbitMQ's engine matches bytes and not characters, and reads some braces and escapes in another way than Go's.
	// This also finds anyCharMark, by which people mostly mean a period.
	doubtful := strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' || r == '{' })
	return selector{text: strings.ReplaceAll(text, anyCharMark, "."), prefix: !closed}, anchored && !doubtful
}

// expand returns the alternatives of an expression, or nil if they are too many or need an operator without a mark.
func expand(tree *syntax.Regexp) []string {
	switch tree.Op {
	case syntax.OpEmptyMatch:
		return []string{""}
	case syntax.OpBeginText:
		return []string{beginMark}
	case syntax.OpEndText:
		return []string{endMark}
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return []string{anyCharMark}
	case syntax.OpLiteral:
		if tree.Flags&syntax.FoldCase == 0 {
			return []string{string(tree.Rune)}
		}
	case syntax.OpCharClass:
		return expandClass(tree.Rune)
	case syntax.OpStar, syntax.OpPlus:
		return expandRepetition(tree)
	case syntax.OpQuest:
		return expandChoice([]*syntax.Regexp{tree.Sub[0], {Op: syntax.OpEmptyMatch}})
	case syntax.OpAlternate, syntax.OpCapture:
		return expandChoice(tree.Sub)
	case syntax.OpConcat:
		return expandSequence(tree.Sub)
	}
	return nil
}

func expandRepetition(tree *syntax.Regexp) []string {
	switch {
	case !slices.Equal(expand(tree.Sub[0]), []string{anyCharMark}):
		return nil
	case tree.Op == syntax.OpPlus:
		return []string{anyCharMark + anyTextMark}
	}
	return []string{anyTextMark}
}

func expandClass(ranges []rune) (alternatives []string) {
	for pair := range slices.Chunk(ranges, 2) {
		for r := pair[0]; r <= pair[1]; r++ {
			if len(alternatives) == classMax {
				return nil
			}
			alternatives = append(alternatives, string(r))
		}
	}
	return alternatives
}

func expandChoice(choices []*syntax.Regexp) (alternatives []string) {
	for _, choice := range choices {
		more := expand(choice)
		alternatives = append(alternatives, more...)
		if more == nil || sizeOf(alternatives) > expansionBytesMax {
			return nil
		}
	}
	return alternatives
}

func expandSequence(parts []*syntax.Regexp) []string {
	heads := []string{""}
	for _, part := range parts {
		tails := expand(part)
		if tails == nil || sizeOf(heads)*len(tails)+sizeOf(tails)*len(heads) > expansionBytesMax {
			return nil
		}
		var joined []string
		for _, head := range heads {
			for _, tail := range tails {
				joined = append(joined, head+tail)
			}
		}
		heads = joined
	}
	return heads
}

func sizeOf(alternatives []string) (bytes int) {
	for _, alternative := range alternatives {
		bytes += 1 + len(alternative) // empty ones multiply too
	}
	return bytes
}

// MatchesAll reports whether a pattern is known to match every text, even an empty routing key.
func MatchesAll(pattern string) bool {
	return slices.Contains([]string{".*", "^.*", ".*$", "^.*$", "^", "(.*)"}, pattern)
}
