package sqlfilter

import (
	"cmp"
	"strconv"
	"strings"
)

// kind is the type of a value. Of two operands, that of the lower kind is converted to the other's.
type kind uint8

const (
	kindNull kind = iota
	kindText
	kindInteger
	kindFloat
	kindBoolean
	kindFailure
)

// value uses the field of its kind, and leaves the others zero.
type value struct {
	kind    kind
	boolean bool
	text    string
	integer int64
	float   float64
}

// failure is the result of a conversion that is impossible. Every operator passes it on.
var unknown, failure = value{}, value{kind: kindFailure}

func truth(b bool) value { return value{kind: kindBoolean, boolean: b} }

// as converts text to any kind, and an integer to a float. Other values stay as they are.
func (v value) as(to kind) value {
	out := value{kind: to}
	var err error
	switch {
	case v.kind == kindInteger && to == kindFloat:
		out.float = float64(v.integer)
	case v.kind != kindText || to == kindText:
		return v
	case to == kindInteger:
		out.integer, err = strconv.ParseInt(v.text, 10, 64)
	case to == kindFloat:
		out.float, err = strconv.ParseFloat(strings.TrimSpace(v.text), 64)
	case to == kindBoolean:
		out.boolean = strings.EqualFold(v.text, "true")
	}
	if err != nil {
		return failure
	}
	return out
}

// node is a part of an expression. Its value is of its kind, or unknown, or failure.
type node struct {
	kind     kind
	property bool
	eval     func(Properties) value
}

func constant(v value) node { return node{kind: v.kind, eval: func(Properties) value { return v }} }

func predicate(eval func(Properties) value) node { return node{kind: kindBoolean, eval: eval} }

func property(name string) node {
	return node{kind: kindText, property: true, eval: func(p Properties) value {
		text, ok := p(name)
		if !ok {
			return unknown
		}
		return value{kind: kindText, text: text}
	}}
}

// minus is unknown for a property, as in RocketMQ.
func minus(n node) node {
	return node{kind: max(n.kind, kindInteger), eval: func(p Properties) value {
		v := n.eval(p)
		if v.kind == kindText {
			return unknown
		}
		v.integer, v.float = -v.integer, -v.float
		return v
	}}
}

func test(n node, ifUnknown value, holds func(value) bool) node {
	return predicate(func(p Properties) value {
		switch v := n.eval(p); v.kind {
		case kindNull:
			return ifUnknown
		case kindFailure:
			return failure
		default:
			return truth(holds(v))
		}
	})
}

func negatedIf(negated bool, n node) node {
	if !negated {
		return n
	}
	return test(n, unknown, func(v value) bool { return !v.boolean })
}

// logic ends at the first operand with the decisive value, which is true for OR and false for AND.
func logic(decisive bool, operands ...node) node {
	return predicate(func(p Properties) value {
		result := truth(!decisive)
		for _, n := range operands {
			switch v := n.eval(p); v {
			case truth(decisive), failure:
				return v
			case unknown:
				result = unknown
			}
		}
		return result
	})
}

// equal follows RocketMQ for missing properties: two are equal, and only one on the left makes the result unknown.
func equal(left, right node) node {
	common := max(left.kind, right.kind)
	return predicate(func(p Properties) value {
		a, b := left.eval(p).as(common), right.eval(p).as(common)
		switch {
		case a == failure || b == failure:
			return failure
		case a == unknown && b != unknown:
			return unknown
		}
		return truth(a == b)
	})
}

var orders = map[string]func(sign int) bool{
	"<": func(sign int) bool { return sign < 0 }, "<=": func(sign int) bool { return sign <= 0 },
	">": func(sign int) bool { return sign > 0 }, ">=": func(sign int) bool { return sign >= 0 },
}

func ordered(operator string, left, right node) node {
	holds, common := orders[operator], max(left.kind, right.kind)
	if common == kindText {
		common = kindFloat
	}
	return predicate(func(p Properties) value {
		a, b := left.eval(p), right.eval(p)
		if a == unknown || b == unknown {
			return unknown
		}
		a, b = a.as(common), b.as(common)
		if a == failure || b == failure {
			return failure
		}
		return truth(holds(cmp.Or(cmp.Compare(a.integer, b.integer), cmp.Compare(a.float, b.float))))
	})
}
