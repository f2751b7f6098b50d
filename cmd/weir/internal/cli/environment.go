package cli

import (
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const envPrefix = "WEIR_"

// VariableName returns the environment variable of a server flag.
func VariableName(flag string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// foreignVariable matches NAME=value for the WEIR_ variables that are not settings, but that other programs set on
// purpose, so that they are neither refused nor logged.
var foreignVariable = regexp.MustCompile(`^WEIR_(` + strings.Join([]string{
	// Kubernetes sets these for each Service whose name starts with weir.
	`(\w+_)?SERVICE_(HOST|PORT(_\w+)?)=`, `(\w+_)?PORT=(tcp|udp|sctp)://`,
	`(\w+_)?PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?=`,
	// A --volumes-exec program gets these, and may run weir.
	`(CLUSTER_ID|BROKER_ID|BROKER_EPOCH|WAL_GENERATION|VOLUME_ID|VOLUMES_TIMEOUT_SECONDS)=`,
	// The test suites pass these on to the processes that they start.
	`(BIN|RELEASE_BIN|VERSITYGW|JAVA_CLIENT|REAL_JSON|MUTANT|SIM_\w+)=`,
}, "|") + `)`)

// CheckVariables refuses a WEIR_ variable in environ that is a near miss of one that the command reads: it would leave
// a server without the protection that it was meant to enable, or send a command to another cluster. Other unknown ones
// may belong to the user's scripts, and are only logged. Values are never shown, because they may be secrets.
func CheckVariables(log *slog.Logger, cmd *cobra.Command, environ []string) error {
	for _, variable := range environ {
		name, _, _ := strings.Cut(variable, "=")
		rest, ours := strings.CutPrefix(strings.ToUpper(name), envPrefix)
		if !ours || foreignVariable.MatchString(variable) {
			continue
		}
		if broker := cmd.Flags().Lookup("broker"); variable == "WEIR_BROKER=" && broker != nil && !broker.Changed {
			return fmt.Errorf("%s: %w", name, ErrEmptySetting)
		}
		// Servers and clients often share an environment.
		if slices.Contains(serverVariables(cmd), name) || slices.Contains(clientVariables(), name) {
			continue
		}
		flag := strings.ToLower(strings.ReplaceAll(rest, "_", "-"))
		if FlagOnly[flag] && rest != "CONFIG" && cmd.Flags().Lookup(flag) != nil {
			return fmt.Errorf("%s has no effect, because --%s is accepted only as a flag; unset it", name, flag)
		}
		if meant := meantVariable(rest, variablesOf(cmd)); meant != "" {
			return fmt.Errorf("unknown environment variable %s; did you mean %s? Correct its name, or unset it",
				Printable(name), meant)
		}
		log.Warn("ignoring an unknown environment variable", "name", name)
	}
	return nil
}

// takesServerSettings reports whether a command has the flags of weir server, as weir fsck does.
func takesServerSettings(cmd *cobra.Command) bool {
	return cmd.Flags().Lookup("objstore-config") != nil
}

// variablesOf lists the variables that a command reads.
func variablesOf(cmd *cobra.Command) []string {
	switch {
	case takesServerSettings(cmd):
		return serverVariables(cmd)
	case cmd.Flags().Lookup("broker") != nil:
		return clientVariables()
	}
	return nil
}

// serverVariables lists the variables of weir server, and those of a command that takes some of its settings.
func serverVariables(cmd *cobra.Command) []string {
	names := []string{"WEIR_CONFIG", BootstrapPasswordEnv}
	add := func(f *pflag.Flag) {
		if !FlagOnly[f.Name] {
			names = append(names, VariableName(f.Name))
		}
	}
	if server, _, err := cmd.Root().Find([]string{"server"}); err == nil {
		server.Flags().VisitAll(add)
	}
	if takesServerSettings(cmd) {
		cmd.Flags().VisitAll(add)
	}
	return names
}

func clientVariables() []string {
	names := []string{"WEIR_BROKER", ProfileEnv, clientEnvPrefix + "PASSWORD"}
	var client ClientOptions
	client.Flags(&cobra.Command{})
	new(RegistryOptions).Flags(client.Inherited, "")
	client.Inherited.VisitAll(func(f *pflag.Flag) { names = append(names, VariableName("client-"+f.Name)) })
	return names
}

// meantVariable returns the known variable of which WEIR_ followed by rest is a near miss, or "". A near miss differs
// in at most a third of its letters, lacks a name's last words or its CLIENT_, or adds one of variableSuffixes.
func meantVariable(rest string, known []string) string {
	var near []string
	for _, name := range known {
		name = strings.TrimPrefix(name, envPrefix)
		misspelt := 3*editDistance(rest, name) <= max(len(rest), len(name))
		shortened := strings.HasPrefix(name, rest+"_") || name == "CLIENT_"+rest
		extended := slices.ContainsFunc(variableSuffixes, func(suffix string) bool { return rest == name+suffix })
		if misspelt || shortened || extended {
			near = append(near, name)
		}
	}
	if len(near) == 0 {
		return ""
	}
	byDistance := func(a, b string) int { return editDistance(rest, a) - editDistance(rest, b) }
	return envPrefix + slices.MinFunc(near, byDistance)
}

// variableSuffixes are what other programs append to the names of such settings.
var variableSuffixes = []string{"_DIR", "_PATH", "_FILE", "_URL", "_ADDR", "_ADDRESS", "_ENABLED", "_TYPE"}

// NearestName returns the name that differs from given in the smallest share of its letters, or "" if none is alike.
func NearestName(given string, names []string) (nearest string) {
	least := 0.6 // names that differ in this share of their letters, or more, count as unrelated
	for _, name := range names {
		share := float64(editDistance(given, name)) / float64(max(len(given), len(name)))
		if share < least {
			nearest, least = name, share
		}
	}
	return nearest
}

// editDistance is the Levenshtein distance, except that two swapped neighbours, as in form and from, are one edit.
func editDistance(a, b string) int {
	var beforeLast, last []int // the distances of the two shorter prefixes of a from each prefix of b
	for i := range len(a) + 1 {
		row := make([]int, len(b)+1)
		for j := range row {
			switch {
			case i == 0 || j == 0:
				row[j] = i + j
			case a[i-1] == b[j-1]:
				row[j] = last[j-1]
			default:
				row[j] = 1 + min(last[j-1], last[j], row[j-1])
			}
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], beforeLast[j-2]+1)
			}
		}
		beforeLast, last = last, row
	}
	return last[len(b)]
}

// FlagOnly are the flags that neither the environment nor the configuration file sets.
var FlagOnly = map[string]bool{
	"config": true, "help": true, "allow-faults": true, "adopt-store": true, "adopt-empty-store": true, "adopt-copy": true,
	HelpAllFlag: true,
}

// BootstrapPasswordEnv has no flag, because other users can read a command line.
const BootstrapPasswordEnv = "WEIR_SASL_BOOTSTRAP_PASSWORD"
