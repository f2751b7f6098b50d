package main

import (
	"cmp"
	"fmt"
	"go/parser"
	"go/token"
	"slices"
)

const schemaImport = `; import mutantschema "` + module + `/fault/mutant/schema"`

// splice replaces length bytes at offset. Splices at one offset apply in ascending order.
type splice struct {
	offset, length, order int
	text                  string
}

// rewrite returns a file's text with a switch for each of its mutants. Line numbers do not change.
func rewrite(text []byte, mutants []*mutant) ([]byte, error) {
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, mutants[0].File, text, parser.PackageClauseOnly)
	if err != nil {
		return nil, err
	}
	splices := []splice{{offset: fset.Position(file.Name.End()).Offset, text: schemaImport}}
	for _, m := range mutants {
		splices = append(splices, m.splices()...)
	}
	slices.SortFunc(splices, func(a, b splice) int { return cmp.Or(a.offset-b.offset, a.order-b.order) })
	var out []byte
	copied := 0
	for _, s := range splices {
		out = append(append(out, text[copied:s.offset]...), s.text...)
		copied = s.offset + s.length
	}
	return append(out, text[copied:]...), nil
}

// splices wraps the site in its switch. Where sites nest, the wider one opens first and closes last.
func (m *mutant) splices() []splice {
	width := 2 * (m.End - m.Start)
	wrap := func(width int, before, after string) []splice {
		return []splice{{offset: m.Start, order: -width, text: before}, {offset: m.End, order: width, text: after}}
	}
	switch m.Change {
	case negate: // encloses a swap in the same expression
		return wrap(width+1, fmt.Sprintf("mutantschema.On(%d) != (", m.Number), ")")
	case remove:
		return wrap(width, fmt.Sprintf("if !mutantschema.On(%d) { ", m.Number), " }")
	}
	operator := splice{offset: m.Operator, length: len(m.Change), order: width, text: ","}
	after := ")"
	if m.Change == "&&" || m.Change == "||" {
		// The right operand may start on the next line, where a bare return would end the statement.
		operator.text, after = ", func() bool { return (", ") })"
	}
	return append(wrap(width, fmt.Sprintf("mutantschema.%s(%d, ", swaps[m.Change].function, m.Number), after), operator)
}
