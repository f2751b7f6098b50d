package cli

import (
	"regexp"
	"strings"
)

var shellSafe = regexp.MustCompile(`^[\w./:-]+$`)

// ShellQuote quotes one argument of a command that the user will paste.
func ShellQuote(arg string) string {
	if shellSafe.MatchString(arg) {
		return arg
	}
	return "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
}
