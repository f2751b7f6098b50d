package loadgen

import (
	"fmt"
	"strings"
)

// Row returns a line of a Markdown table. A benchmark prints each row as soon as it has measured it.
func Row(cells ...string) string {
	escape := strings.NewReplacer("|", `\|`, "\n", " ")
	var line strings.Builder
	for _, cell := range cells {
		fmt.Fprintf(&line, "| %s ", escape.Replace(cell))
	}
	return line.String() + "|\n"
}

// Header returns the first two lines of a Markdown table.
func Header(columns ...string) string {
	return Row(columns...) + strings.Repeat("| --- ", len(columns)) + "|\n"
}

// Number formats a figure that is not negative: below 100 with three digits, and otherwise whole, with commas.
func Number(figure float64) string {
	if figure < 100 {
		return fmt.Sprintf("%.3g", figure)
	}
	text := fmt.Sprintf("%.0f", figure)
	for at := len(text) - 3; at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}
