//go:build integration && kafka

package conformance

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/weirmq/weir/jepsen/clients/internal/standalone"
)

// recipe is a section of docs/use/recipes.md.
type recipe struct {
	t    *testing.T
	text string
}

// readRecipe returns the section with a heading. replacements are pairs: a placeholder, and the test's value for it.
func readRecipe(t *testing.T, heading string, replacements ...string) recipe {
	page, err := os.ReadFile("../../../docs/use/recipes.md")
	check(t, err)
	_, section, _ := strings.Cut(string(page), "\n## "+heading)
	section, _, _ = strings.Cut(section, "\n## ")
	for pair := range slices.Chunk(replacements, 2) {
		if !strings.Contains(section, pair[0]) {
			t.Fatalf("the recipe %q no longer has the placeholder %q", heading, pair[0])
		}
	}
	return recipe{t, strings.NewReplacer(replacements...).Replace(section)}
}

// block returns the first code block in a language.
func (r recipe) block(language string) string {
	_, rest, found := strings.Cut(r.text, "```"+language+"\n")
	if !found {
		r.t.Fatalf("the recipe has no %s block", language)
	}
	block, _, _ := strings.Cut(rest, "```")
	return strings.TrimSpace(block)
}

// runCommands runs the weir commands of the sh block. Their quoted arguments must have no spaces.
func (r recipe) runCommands() {
	for line := range strings.Lines(r.block("sh")) {
		command := append(strings.Fields(strings.ReplaceAll(line, "'", "")), "--profile", "none")
		command[0] = weirBinary
		standalone.Run(r.t, "", command...)
	}
}
