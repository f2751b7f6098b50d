package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Suggest returns the one of names that the user most likely meant by given, or "". It prefers a name that adds a word
// to given, as mqtt-listen does to mqtt, over one that is merely spelt alike, unless the latter differs in a single
// letter.
func Suggest(given string, names []string) string {
	names = slices.Sorted(slices.Values(names)) // so that a tie has one outcome
	var longer string
	for _, name := range names {
		rest, continues := strings.CutPrefix(strings.ToLower(name), strings.ToLower(given))
		switch {
		case continues && rest == "":
			return name
		case continues && strings.ContainsAny(rest[:1], "-._") && (longer == "" || len(name) < len(longer)):
			longer = name
		}
	}
	nearest := NearestName(given, names)
	if longer == "" || nearest != "" && editDistance(given, nearest) == 1 {
		return nearest
	}
	return longer
}

// flagSynonyms maps the flags of other tools to the flags that may do the same here. A command has at most one of them.
var flagSynonyms = map[string][]string{
	"bootstrap-server":  {"broker", "cluster"},
	"bootstrap-servers": {"broker", "cluster"},
	"broker-list":       {"broker", "cluster"},
	"broker":            {"cluster"},
	"server":            {"broker", "cluster"},
	"host":              {"broker", "listen"},
	"port":              {"broker", "listen"},
	"from-beginning":    {"from"},
	"max-messages":      {"count"},
	"bucket":            {"objstore-config"},
	"store":             {"objstore-config"},
	"s3":                {"objstore-config"},
}

// ExplainFlagError is the flag error function of every command. It hides secrets, and says what to write in place of
// an unknown flag.
func ExplainFlagError(cmd *cobra.Command, err error) error {
	redactedErr := RedactFlagError(cmd, err)
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return redactedErr
	}
	name := unknown.GetSpecifiedName()
	if letters := unknown.GetSpecifiedShortnames(); letters != "" { // often a long flag with one dash
		name, _, _ = strings.Cut(letters, "=")
	}
	return fmt.Errorf("%w; %s", redactedErr, flagHint(cmd, name))
}

func flagHint(cmd *cobra.Command, name string) string {
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	for _, synonym := range flagSynonyms[name] {
		if slices.Contains(names, synonym) && !slices.Contains(names, name) {
			return "did you mean --" + synonym + "?"
		}
	}
	arguments := strings.FieldsFunc(cmd.Use, func(r rune) bool { return r < 'A' || r > 'Z' })
	if slices.Contains(arguments, strings.ToUpper(name)) {
		return fmt.Sprintf("give the %s as an argument: %s", name, cmd.UseLine())
	}
	if near := Suggest(name, names); near != "" && len(name) > 1 {
		return "did you mean --" + near + "?"
	}
	if slices.Contains(names, HelpAllFlag) {
		return "see " + cmd.CommandPath() + " --" + HelpAllFlag
	}
	return "see " + cmd.CommandPath() + " --help"
}

// HelpAllFlag lists every flag of a command whose --help shows only the common ones.
const HelpAllFlag = "help-all"

// noUnknownSubcommand is cobra.NoArgs with a suggestion, which cobra makes only for the commands of the root.
func noUnknownSubcommand(cmd *cobra.Command, args []string) error {
	err := cobra.NoArgs(cmd, args)
	if err == nil {
		return nil
	}
	var names []string
	for _, sub := range cmd.Commands() {
		names = append(names, sub.Name())
	}
	if near := Suggest(args[0], names); near != "" {
		return fmt.Errorf("%w; did you mean %s?", err, near)
	}
	return fmt.Errorf("%w; see %s --help", err, cmd.CommandPath())
}
