package shell

import (
	"regexp"
	"strings"
)

var safe = regexp.MustCompile(`^[\w./:-]+$`)

// Quote quotes one argument.
func Quote(arg string) string {
	if safe.MatchString(arg) {
		return arg
	}
	return "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
}
