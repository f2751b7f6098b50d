package pattern

import (
	"errors"
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"
)

// The limits of an expression: its length, and its instructions once repetitions are written out.
const (
	BytesMax        = 2048
	InstructionsMax = 4096
)

var errTooComplex = fmt.Errorf("it has more than %d steps with its repetitions written out", InstructionsMax)

// Pattern is a compiled expression. It is immutable.
type Pattern struct {
	main         program
	lookarounds  []lookaround // each comes after those that it contains
	instructions int
	required     string // most names lack it, and then no program runs
	prefix       string
	exact        bool
}

// lookaround is an assertion about the text on one side of a position.
type lookaround struct {
	program
	group   int // the number of the empty capturing group that stands in for it
	negated bool
}

// Compile parses an expression.
func Compile(expression string) (*Pattern, error) {
	if len(expression) > BytesMax {
		return nil, fmt.Errorf("it has %d bytes; the limit is %d", len(expression), BytesMax)
	}
	tree, err := syntax.Parse(translate(expression), syntax.Perl)
	if refusal, ok := errors.AsType[*syntax.Error](err); ok { // its text would quote the translation
		return nil, errors.New(refusal.Code.String())
	}
	if err != nil {
		return nil, err
	}
	if expandedSize(tree) > InstructionsMax { // before the compiler allocates that much
		return nil, errTooComplex
	}
	p := &Pattern{required: requiredText(tree)}
	p.prefix, p.exact = anchoredPrefix(tree)
	p.main, err = p.compile(tree, false)
	return p, err
}

// Prefix returns a text that every matching name begins with, and whether only that text itself matches.
func (p *Pattern) Prefix() (prefix string, exact bool) { return p.prefix, p.exact }

// Instructions returns the size of the compiled expression, to which its memory and its cost per byte are proportional.
func (p *Pattern) Instructions() int { return p.instructions }

func (p *Pattern) compile(tree *syntax.Regexp, backward bool) (program, error) {
	if err := p.extractLookarounds(tree); err != nil {
		return program{}, err
	}
	if backward {
		reverse(tree)
	}
	code, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return program{}, err
	}
	p.instructions += len(code.Inst)
	if p.instructions > InstructionsMax {
		return program{}, errTooComplex
	}
	return program{Prog: code, backward: backward}, nil
}

// extractLookarounds compiles the groups that translate has made of lookarounds, and leaves them empty.
func (p *Pattern) extractLookarounds(tree *syntax.Regexp) error {
	kind := slices.IndexFunc(lookaroundKinds, func(k lookaroundKind) bool { return k.groupName == tree.Name })
	if kind < 0 {
		for _, sub := range tree.Sub {
			if err := p.extractLookarounds(sub); err != nil {
				return err
			}
		}
		return nil
	}
	// A lookahead holds where a match of its body begins. One backward run finds all those positions.
	body, err := p.compile(tree.Sub[0], lookaroundKinds[kind].ahead)
	p.lookarounds = append(p.lookarounds, lookaround{body, tree.Cap, lookaroundKinds[kind].negated})
	tree.Sub[0] = &syntax.Regexp{Op: syntax.OpEmptyMatch}
	return err
}

// reverse makes an expression match its texts from right to left. Anchors test positions, and so stay as they are.
func reverse(tree *syntax.Regexp) {
	if tree.Op == syntax.OpLiteral {
		tree.Rune = slices.Clone(tree.Rune) // the parser lets literals share memory
		slices.Reverse(tree.Rune)
	}
	slices.Reverse(tree.Sub)
	for _, sub := range tree.Sub {
		reverse(sub)
	}
}

// expandedSize estimates the instructions of an expression. The parser limits nested repetitions to 1,000 in all.
func expandedSize(tree *syntax.Regexp) int {
	size := 0
	if tree.Op == syntax.OpLiteral {
		size = len(tree.Rune)
	}
	for _, sub := range tree.Sub {
		size += expandedSize(sub)
	}
	if tree.Op == syntax.OpRepeat {
		size *= max(tree.Min, tree.Max, 1)
	}
	return max(size, 1)
}

func anchoredPrefix(tree *syntax.Regexp) (prefix string, exact bool) {
	if tree.Op != syntax.OpConcat || len(tree.Sub) < 2 || tree.Sub[0].Op != syntax.OpBeginText {
		return "", false
	}
	prefix = literalOf(tree.Sub[1])
	return prefix, prefix != "" && len(tree.Sub) == 3 && tree.Sub[2].Op == syntax.OpEndText
}

// requiredText returns a text that every match contains, which may be empty.
func requiredText(tree *syntax.Regexp) (longest string) {
	if tree.Op != syntax.OpConcat {
		return literalOf(tree)
	}
	for _, sub := range tree.Sub {
		if text := literalOf(sub); len(text) > len(longest) {
			longest = text
		}
	}
	return longest
}

// literalOf returns the one text that a literal matches, and "" for any other expression.
func literalOf(tree *syntax.Regexp) string {
	if tree.Op != syntax.OpLiteral || tree.Flags&syntax.FoldCase != 0 {
		return ""
	}
	var text strings.Builder
	for _, r := range tree.Rune {
		text.WriteByte(byte(r)) // a larger rune matches no byte, and then any text is right
	}
	return text.String()
}
