package storefile

import (
	"errors"
	"regexp"
)

// echoes are the places where an error about a YAML file repeats a value, which may be a secret.
var echoes = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{regexp.MustCompile("(?s)(!!\\w+) `.*`( into | as a )"), "$1$2"},
	{regexp.MustCompile(`unknown anchor '.*' referenced`), "a value starts with *; put it in quotes"},
	// Without a space after the colon, the value is a part of the key.
	{regexp.MustCompile(`(?i)((?:key|token|secret|password|string)[:=])[^\s"]+`), "${1}REDACTED"},
	{regexp.MustCompile(`(endpoint ")[^"]*@`), "${1}REDACTED@"},
}

// Redact removes the values that an error about a YAML configuration file repeats. Line numbers stay.
func Redact(err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	for _, echo := range echoes {
		text = echo.pattern.ReplaceAllString(text, echo.replacement)
	}
	if text == err.Error() {
		return err
	}
	return errors.New(text)
}
