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

// ExplainFlagError is the flag error function of every command. It hides secrets, and says what to write in place of
// an unknown flag.
func ExplainFlagError(cmd *cobra.Command, err error) error {
	redactedErr := RedactFlagError(cmd, err)
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return redactedErr
	}
	// The flag may suit the command that was meant.
	if before := cmd.Flags().Args(); cmd.HasSubCommands() && len(before) > 0 {
		return noUnknownSubcommand(cmd, before)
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
	if advice := translateFlag(cmd, name); advice != "" {
		return advice
	}
	if slices.Contains(subcommandNames(cmd), name) {
		return "use " + cmd.CommandPath() + " " + name
	}
	if name == "t" { // as in kcat
		name = "topic"
	}
	arguments := strings.FieldsFunc(cmd.Use, func(r rune) bool { return r < 'A' || r > 'Z' })
	if slices.Contains(arguments, strings.ToUpper(name)) {
		return fmt.Sprintf("give the %s as an argument: %s", name, cmd.UseLine())
	}
	if near := Suggest(name, names); near != "" && len(name) > 1 {
		return "did you mean --" + near + "?"
	}
	if !cmd.HasParent() {
		return "name a command first, such as consume, produce or topic; see " + cmd.Name() + " --help"
	}
	if slices.Contains(names, HelpAllFlag) {
		return "see " + cmd.CommandPath() + " --" + HelpAllFlag
	}
	return "see " + cmd.CommandPath() + " --help"
}

// HelpAllFlag lists every flag of a command whose --help shows only the common ones.
const HelpAllFlag = "help-all"

// noUnknownSubcommand is cobra.NoArgs with a suggestion.
func noUnknownSubcommand(cmd *cobra.Command, args []string) error {
	err := cobra.NoArgs(cmd, args)
	if err == nil {
		return nil
	}
	if own := translateCommand(cmd, args[0]); own != "" {
		return fmt.Errorf("%w; use %s", err, own)
	}
	if near := Suggest(args[0], subcommandNames(cmd)); near != "" {
		return fmt.Errorf("%w; did you mean %s?", err, near)
	}
	if longer := cmd.SuggestionsFor(args[0]); len(longer) > 0 {
		return fmt.Errorf("%w; did you mean %s?", err, strings.Join(longer, " or "))
	}
	return fmt.Errorf("%w; see %s --help", err, cmd.CommandPath())
}

func subcommandNames(cmd *cobra.Command) (names []string) {
	for _, sub := range cmd.Commands() {
		names = append(names, sub.Name())
	}
	return names
}

// explainArgumentsBelow makes cmd and all commands below it say what is wrong with their arguments.
func explainArgumentsBelow(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		explainArgumentsBelow(sub)
	}
	if !cmd.Runnable() { // otherwise cobra answers an unknown subcommand with the help and exit status 0
		cmd.Args = noUnknownSubcommand
		cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
		return
	}
	validate := cmd.Args
	if validate == nil {
		return
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		err := validate(cmd, args)
		if err == nil {
			return nil
		}
		if advice := extraArgumentAdvice[pathBelowRoot(cmd)]; advice != "" && len(args) > 1 {
			return fmt.Errorf("%w; %s", err, advice)
		}
		return fmt.Errorf("%w; usage: %s", err, cmd.UseLine())
	}
}
