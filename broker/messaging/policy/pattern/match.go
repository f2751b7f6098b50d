package pattern

import (
	"regexp/syntax"
	"slices"
	"strings"
)

// program is an expression whose lookarounds are empty capturing groups.
type program struct {
	*syntax.Prog
	backward bool // it reads the name from its end
}

// Matches reports whether some part of a name matches.
func (p *Pattern) Matches(name string) bool {
	if !strings.HasPrefix(name, p.prefix) || !strings.Contains(name, p.required) {
		return false
	}
	m := matcher{name: name}
	if len(p.lookarounds) > 0 {
		m.holds = map[int][]bool{}
	}
	for _, l := range p.lookarounds {
		holds := m.ends(l.program)
		for position := range holds {
			holds[position] = holds[position] != l.negated
		}
		m.holds[l.group] = holds
	}
	return slices.Contains(m.ends(p.main), true)
}

// matcher runs the programs of a Pattern over one name.
type matcher struct {
	name  string
	holds map[int][]bool // for the group of each lookaround, whether it holds at each position
}

// ends reports for each position whether a match of the program ends there. Matches may begin anywhere.
func (m *matcher) ends(p program) []bool {
	ends := make([]bool, len(m.name)+1)
	visitedIn := make([]int32, len(p.Inst)) // the latest step, from 1, in which each instruction has run
	var threads, advanced []uint32          // instructions to run at this position, and at the next
	for step := range ends {
		position := step
		next := m.byteAt(position)
		if p.backward {
			position = len(m.name) - step
			next = m.byteAt(position - 1)
		}
		threads = append(append(threads, advanced...), uint32(p.Start))
		advanced = advanced[:0]
		for len(threads) > 0 {
			pc := threads[len(threads)-1]
			threads = threads[:len(threads)-1]
			if visitedIn[pc] == int32(step+1) {
				continue
			}
			visitedIn[pc] = int32(step + 1)
			switch inst := &p.Inst[pc]; inst.Op {
			case syntax.InstFail:
			case syntax.InstMatch:
				ends[position] = true
			case syntax.InstAlt, syntax.InstAltMatch:
				threads = append(threads, inst.Out, inst.Arg)
			case syntax.InstNop, syntax.InstCapture, syntax.InstEmptyWidth:
				if m.passes(inst, position) {
					threads = append(threads, inst.Out)
				}
			default:
				if inst.MatchRune(next) {
					advanced = append(advanced, inst.Out)
				}
			}
		}
	}
	return ends
}

// passes runs an instruction that consumes nothing.
func (m *matcher) passes(inst *syntax.Inst, position int) bool {
	switch inst.Op {
	case syntax.InstEmptyWidth:
		return inst.MatchEmptyWidth(m.byteAt(position-1), m.byteAt(position))
	case syntax.InstCapture:
		holds, isLookaround := m.holds[int(inst.Arg/2)] // group n opens with 2n, and closes with 2n+1
		return !isLookaround || holds[position]
	default:
		return true
	}
}

// byteAt returns -1 outside the name, as regexp/syntax expects.
func (m *matcher) byteAt(i int) rune {
	if i < 0 || i >= len(m.name) {
		return -1
	}
	return rune(m.name[i])
}
