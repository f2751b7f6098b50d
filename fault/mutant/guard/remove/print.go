package main

import (
	"fmt"
	"strings"

	"github.com/weirmq/weir/fault/mutant/guard"
)

// describe returns one line for each result, with the guard's place in the source.
func describe(src *source, results []*guard.Result) string {
	sites := map[string]*site{}
	for _, s := range src.guards {
		sites[s.name] = s
	}
	var text []byte
	for _, r := range results {
		s := sites[r.Name]
		text = fmt.Appendf(text, "%s:%d: %s %s: %s", s.file, s.line, r.Class, r.Name, strings.ToLower(r.Verdict().String()))
		if r.NoticedBy() != "" {
			text = fmt.Appendf(text, " (%s)", r.NoticedBy())
		}
		if r.Stays != "" {
			text = fmt.Appendf(text, "; it stays: %s", r.Stays)
		}
		text = append(text, '\n')
	}
	return string(text)
}

func formatTable(table guard.Table) string {
	text := fmt.Appendf(nil, "\n%-38s", "")
	for _, class := range table.Classes {
		text = fmt.Appendf(text, "%10s", class)
	}
	text = fmt.Appendf(text, "%10s\n", "all")
	for _, row := range table.Rows {
		text = fmt.Appendf(text, "%-38s", row.Name)
		for _, count := range row.Counts {
			text = fmt.Appendf(text, "%10d", count)
		}
		text = fmt.Appendf(text, "%10d\n", row.Sum)
	}
	return string(text)
}
