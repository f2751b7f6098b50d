package sqlfilter

import (
	"fmt"
	"strconv"
	"strings"
)

// The limits of an expression. DepthMax counts parentheses, signs and NOT.
const (
	BytesMax = 8 << 10
	DepthMax = 64
)

// Properties returns a property of a message, and whether the message has it.
type Properties func(name string) (string, bool)

// Filter is a compiled expression.
type Filter struct{ root node }

// Compile parses an expression. Its error says what is wrong at which byte.
func Compile(expression string) (*Filter, error) {
	if len(expression) > BytesMax {
		return nil, fmt.Errorf("the filter has %d bytes; the limit is %d", len(expression), BytesMax)
	}
	p := &parser{source: expression}
	p.advance()
	root := p.disjunction()
	p.require(p.next.kind == tokenEnd, "expected AND, OR, a comparison or the end")
	root = p.condition(root)
	if p.err != nil {
		return nil, p.err
	}
	return &Filter{root}, nil
}

// Matches reports whether the filter is true for a message.
func (f *Filter) Matches(properties Properties) bool { return f.root.eval(properties) == truth(true) }

// parser descends from the weakest operator to the strongest. After an error it sees only the end.
type parser struct {
	source string
	next   token
	end    int // of next
	depth  int
	err    error
}

func (p *parser) advance() { p.next, p.end = scan(p.source, p.end) }

func (p *parser) require(ok bool, problem string) {
	if ok || p.err != nil {
		return
	}
	place := "at the end"
	if p.next.kind != tokenEnd {
		place = fmt.Sprintf("at byte %d, before %.20q", p.next.at+1, p.source[p.next.at:])
	}
	p.err = fmt.Errorf("%s: %s", place, problem)
	p.end = len(p.source)
	p.advance()
}

// symbol returns the next token if it is a keyword or punctuation.
func (p *parser) symbol() string {
	if p.next.kind != tokenSymbol {
		return ""
	}
	return p.next.text
}

func (p *parser) accept(symbol string) bool {
	if p.symbol() != symbol {
		return false
	}
	p.advance()
	return true
}

func (p *parser) expect(symbol string) { p.require(p.accept(symbol), "expected "+symbol) }

// condition checks an operand of a logical operator. As in RocketMQ, a bare property is allowed, and never true.
func (p *parser) condition(n node) node {
	if n.property {
		return test(n, unknown, func(value) bool { return false })
	}
	p.require(n.kind == kindBoolean || n.kind == kindNull, "expected a condition, such as price > 10")
	return n
}

func (p *parser) disjunction() node { return p.chain("OR", p.conjunction) }

func (p *parser) conjunction() node { return p.chain("AND", p.equality) }

func (p *parser) chain(operator string, operand func() node) node {
	first := operand()
	if p.symbol() != operator {
		return first
	}
	operands := []node{p.condition(first)}
	for p.accept(operator) {
		operands = append(operands, p.condition(operand()))
	}
	return logic(operator == "OR", operands...)
}

func (p *parser) equality() node {
	for left := p.comparison(); ; {
		switch operator := p.symbol(); operator {
		case "=", "<>":
			p.advance()
			right := p.comparison()
			p.require(left.kind != kindNull && right.kind != kindNull, "compare with NULL by IS NULL or IS NOT NULL")
			left = negatedIf(operator == "<>", equal(left, right))
		case "IS":
			p.advance()
			left = negatedIf(p.accept("NOT"), test(left, truth(true), func(value) bool { return false }))
			p.expect("NULL")
		default:
			return left
		}
	}
}

var searches = map[string]func(text, part string) bool{
	"CONTAINS": strings.Contains, "STARTSWITH": strings.HasPrefix, "ENDSWITH": strings.HasSuffix,
}

func (p *parser) comparison() node {
	left := p.unary()
	negated := p.accept("NOT")
	switch operator := p.symbol(); {
	case p.accept("BETWEEN"):
		return negatedIf(negated, p.between(left))
	case p.accept("IN"):
		return negatedIf(negated, p.in(left))
	case searches[operator] != nil:
		p.advance()
		part, search := p.quoted(), searches[operator]
		// Without a text or a part, RocketMQ finds the negated form false too.
		return test(left, truth(false), func(v value) bool {
			return v.kind == kindText && part != "" && search(v.text, part) != negated
		})
	case orders[operator] != nil && !negated:
		p.advance()
		return ordered(operator, p.numeric(left), p.numeric(p.unary()))
	}
	p.require(!negated, "expected BETWEEN, IN, CONTAINS, STARTSWITH or ENDSWITH")
	return left
}

func (p *parser) numeric(n node) node {
	p.require(n.property || n.kind == kindInteger || n.kind == kindFloat, "only numbers and properties have an order")
	return n
}

func (p *parser) between(n node) node {
	low := p.numeric(p.unary())
	p.expect("AND")
	high := p.numeric(p.unary())
	if p.err != nil { // the bounds may be whole conditions
		return n
	}
	none := func(string) (string, bool) { return "", false }
	p.require(ordered(">", low, high).eval(none) != truth(true), "the lower bound of BETWEEN must come first")
	return logic(false, ordered(">=", p.numeric(n), low), ordered("<=", n, high))
}

func (p *parser) in(n node) node {
	p.require(n.property, "IN must follow a property")
	p.expect("(")
	set := map[string]bool{p.quoted(): true}
	for p.accept(",") {
		set[p.quoted()] = true
	}
	p.expect(")")
	return test(n, unknown, func(v value) bool { return set[v.text] })
}

func (p *parser) quoted() string {
	p.require(p.next.kind == tokenString, "expected a string in single quotes")
	text := p.next.text
	p.advance()
	return text
}

var tooDeep = fmt.Sprintf("the filter nests more than %d levels deep", DepthMax)

func (p *parser) unary() node {
	p.require(p.depth <= DepthMax, tooDeep)
	p.depth++
	defer func() { p.depth-- }()
	switch {
	case p.accept("+"):
		return p.unary()
	case p.accept("-"):
		return minus(p.numeric(p.unary()))
	case p.accept("NOT"):
		return negatedIf(true, p.condition(p.unary()))
	case p.accept("("):
		inner := p.disjunction()
		p.expect(")")
		return inner
	}
	n := p.operand()
	p.advance()
	return n
}

func (p *parser) operand() node {
	switch t := p.next; {
	case t.kind == tokenName:
		return property(t.text)
	case t.kind == tokenString:
		return constant(value{kind: kindText, text: t.text})
	case t.kind == tokenNumber && strings.ContainsAny(t.text, ".eE"):
		f, err := strconv.ParseFloat(t.text, 64)
		p.require(err == nil, "the number is too large")
		return constant(value{kind: kindFloat, float: f})
	case t.kind == tokenNumber:
		n, err := strconv.ParseInt(strings.TrimRight(t.text, "lL"), 10, 64)
		p.require(err == nil, "the number is too large")
		return constant(value{kind: kindInteger, integer: n})
	case t.text == "TRUE" || t.text == "FALSE":
		return constant(truth(t.text == "TRUE"))
	}
	p.require(p.symbol() == "NULL", "expected a property, a number or a string in single quotes")
	return constant(unknown)
}
