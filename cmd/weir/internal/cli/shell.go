package cli

import "github.com/weirmq/weir/internal/shell"

// ShellQuote quotes one argument of a command that the user will paste.
func ShellQuote(arg string) string { return shell.Quote(arg) }
