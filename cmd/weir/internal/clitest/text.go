package clitest

import (
	"regexp"
	"strings"
)

// SingleSpaced replaces each run of white space by one space.
func SingleSpaced(text string) string { return strings.Join(strings.Fields(text), " ") }

// Submatches returns the first group of each match.
func Submatches(pattern, text string) (list []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		list = append(list, m[1])
	}
	return list
}
