package cli

import (
	"errors"
	"io"
	"net/http"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
)

const redacted = "REDACTED"

var (
	// secretFlag matches by name, so that a new or misspelt flag is covered without being listed.
	secretFlag = regexp.MustCompile(`(?i)^-.*(key|token|secret|password|credential|header)`)
	// urlSecret matches the user information and the query of a URL.
	urlSecret = regexp.MustCompile(`(://)\S*(@)|(\?)\S+`)
)

// redactArgs returns a command line without the values of secret flags and the credentials in URLs.
func redactArgs(args []string) []string {
	out := make([]string, len(args))
	for i, arg := range args {
		name, _, hasValue := strings.Cut(arg, "=")
		switch {
		case i > 0 && takesSecret(strings.TrimSuffix(args[i-1], "=")):
			out[i] = redacted
		case hasValue && takesSecret(name):
			out[i] = name + "=" + redacted
		default:
			out[i] = urlSecret.ReplaceAllString(arg, "${1}${3}"+redacted+"${2}")
		}
	}
	return out
}

func takesSecret(flag string) bool {
	return !strings.Contains(flag, "=") && secretFlag.MatchString(flag)
}

// CmdlineHandler replaces pprof.Cmdline, in the same format.
func CmdlineHandler(args []string) http.HandlerFunc {
	body := strings.Join(redactArgs(args), "\x00")
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = io.WriteString(w, body) // it fails only if the client has gone
	}
}

// RedactFlagError hides the value in errors such as "unknown shorthand flag: 'g' in -gossip-key=VALUE".
func RedactFlagError(_ *cobra.Command, err error) error {
	words := strings.Split(err.Error(), " ")
	for i, word := range words {
		words[i] = redactArgs([]string{word})[0]
	}
	return errors.New(strings.Join(words, " "))
}

// NoServerArgs is like cobra.NoArgs, but its error does not print the argument, which is often the value of a mistyped
// flag and may be a secret.
func NoServerArgs(_ *cobra.Command, args []string) error {
	if len(args) > 0 {
		return errors.New("weir server takes flags only; check for a missing -- or a space after =")
	}
	return nil
}
