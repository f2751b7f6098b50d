package cli

import (
	"fmt"
	"io"
	"os"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
)

// escapeOutput keeps text that clients chose from reaching the terminal as commands. Only the records that consume
// writes to a pipe or a file are exempt, because they are data.
func escapeOutput(cmd *cobra.Command) {
	out := cmd.OutOrStdout()
	asJSON, _ := cmd.Flags().GetBool("json") // false if the command has no such flag
	if cmd.Name() != "consume" || asJSON || IsTerminal(out) {
		cmd.SetOut(EscapingWriter{out})
	}
}

func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// EscapingWriter escapes invalid UTF-8, bidirectional overrides and control characters other than tab and newline. JSON
// output keeps its meaning: of these, a JSON encoder leaves unescaped only characters that this writer turns into
// JSON's own \u form. A write must not end inside a character.
type EscapingWriter struct{ io.Writer }

func (w EscapingWriter) Write(p []byte) (int, error) {
	out := make([]byte, 0, len(p))
	for rest := p; len(rest) > 0; {
		r, size := utf8.DecodeRune(rest)
		switch {
		case r == utf8.RuneError && size == 1, r < ' ' && r != '\t' && r != '\n':
			out = fmt.Appendf(out, `\x%02x`, rest[0])
		case r > '~' && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)):
			out = fmt.Appendf(out, `\u%04x`, r)
		default:
			out = append(out, rest[:size]...)
		}
		rest = rest[size:]
	}
	if _, err := w.Writer.Write(out); err != nil {
		return 0, err
	}
	return len(p), nil
}
