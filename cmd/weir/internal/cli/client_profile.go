package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirmq/weir/cmd/weir/internal/profile"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/internal/units"
)

const (
	ProfileEnv = "WEIR_PROFILE"
	// portAnnotation marks the flags that hold an address to connect to. The name alone does not tell, because the server
	// and the ACL commands have flags of the same names with other meanings.
	portAnnotation = "weir-port"
	// OwnProfileAnnotation marks a command with such a flag that needs no profile, or applies it itself.
	OwnProfileAnnotation = "weir-own-profile"
)

// profileFlag lets a profile fill in the address flag of a port, and its other connection flags.
func profileFlag(f *pflag.FlagSet, port profile.Port) {
	f.Lookup(string(port)).Annotations = map[string][]string{portAnnotation: nil}
	if f.Lookup("profile") == nil {
		f.String("profile", "", "client profile FILE with the connection settings, or none (default: $"+ProfileEnv+
			", then "+profile.DefaultDir+"/client/profile.yaml, then ~/.config/weir/profile.yaml)")
	}
}

// useProfilesBelow makes cmd and its subcommands apply the profile before they run.
func useProfilesBelow(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		useProfilesBelow(sub)
	}
	run := cmd.RunE
	if _, own := cmd.Annotations[OwnProfileAnnotation]; own || run == nil {
		return
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		use, err := ApplyProfile(cmd, "")
		if err != nil {
			return err
		}
		return use.Explain(run(cmd, args))
	}
}

// ProfileUse records which client profile a command found, and whether it was applied. The zero value means that there
// is no profile.
type ProfileUse struct {
	*profile.Profile
	unlisted string // a given address that the profile does not list, and that kept it from being applied
}

func (u ProfileUse) Applied() bool { return u.Profile != nil && u.unlisted == "" }

// ConnectError marks a failure to reach a cluster or to log in.
type ConnectError struct{ Err error }

func (e ConnectError) Error() string { return e.Err.Error() }

func (e ConnectError) Unwrap() error { return e.Err }

// Explain adds to a ConnectError a line that says whether the profile was used. It returns other errors as they are.
func (u ProfileUse) Explain(err error) error {
	if _, failed := errors.AsType[ConnectError](err); !failed || u.Profile == nil {
		return err
	}
	if u.Applied() {
		return fmt.Errorf("%w\nthe profile %s is in use; --profile %s ignores it", err, u.Path, profile.None)
	}
	return fmt.Errorf("%w\nthe profile %s is not in use, because it does not list %s", err, u.Path, u.unlisted)
}

// ApplyProfile sets the connection flags that neither the command line nor the environment has set. brokers, unless
// empty, are the addresses that the command uses in place of --broker.
func ApplyProfile(cmd *cobra.Command, brokers string) (ProfileUse, error) {
	f := cmd.Flags()
	ports := slices.DeleteFunc(slices.Clone(profile.Ports), func(port profile.Port) bool {
		flag := f.Lookup(string(port))
		if flag == nil {
			return true
		}
		_, connects := flag.Annotations[portAnnotation]
		return !connects
	})
	if len(ports) == 0 || recoversStandalone(cmd) {
		return ProfileUse{}, nil
	}
	addresses := map[profile.Port]string{}
	for _, port := range ports {
		if address, given := givenSetting(f, port, string(port)); given {
			addresses[port] = address
		}
	}
	if brokers != "" {
		addresses[profile.Kafka] = brokers
	}
	use, err := findProfile(cmd, addresses)
	if !use.Applied() || err != nil {
		return use, err
	}
	p := use.Profile
	for _, port := range ports {
		values := p.Fill(port, func(name string) (string, bool) { return givenSetting(f, port, name) })
		for name, value := range values {
			flag := f.Lookup(name)
			if flag == nil { // only some commands use a schema registry
				continue
			}
			err := flag.Value.Set(value)
			if err != nil {
				return use, fmt.Errorf("%s: %s: %w", p.Path, name, err)
			}
		}
	}
	if len(addresses) > 0 {
		return use, nil
	}
	return use, use.setAddresses(cmd, ports)
}

// findProfile returns the profile for a command that was given these addresses. If the profile does not list one of
// them, it may be for another cluster, and is not applied. An explicit --profile is applied even then, provided that
// the address is on the command line too; otherwise that is an error. A profile that nobody has named is announced.
func findProfile(cmd *cobra.Command, addresses map[profile.Port]string) (ProfileUse, error) {
	f := cmd.Flags()
	name := PathFlagOrEnv(f.Lookup("profile").Value.String(), "profile")
	p, err := profile.Find(name)
	if p == nil || err != nil {
		return ProfileUse{}, err
	}
	for _, port := range profile.Ports {
		address, given := addresses[port]
		switch {
		case !given || p.Lists(port, address):
		case !f.Changed("profile"):
			return ProfileUse{p, cmp.Or(address, "an empty address")}, nil
		case !f.Changed(string(port)):
			return ProfileUse{}, fmt.Errorf("the environment or a driver file names %s, which the profile %s does not "+
				"list; remove that address, or --profile", address, p.Path)
		}
	}
	if name != "" {
		return ProfileUse{Profile: p}, nil
	}
	if len(addresses) == 0 {
		if err := refuseGuess(cmd, p); err != nil {
			return ProfileUse{}, err
		}
	}
	cmd.PrintErrln("using the profile", Printable(p.Path))
	return ProfileUse{Profile: p}, nil
}

// givenSetting returns a connection setting that the command line or the environment has set.
func givenSetting(f *pflag.FlagSet, port profile.Port, name string) (string, bool) {
	if f.Changed(name) {
		return f.Lookup(name).Value.String(), true
	}
	switch {
	case name == string(profile.Cluster), name == string(profile.HTTP):
		return "", false // WEIR_HTTP is where a server listens
	case port == profile.Kafka && name != string(port):
		name = "client-" + name
	}
	value := os.Getenv(VariableName(name))
	if on, err := units.Bool(value); err == nil && name == "client-tls" {
		return strconv.FormatBool(on), true
	}
	return value, value != ""
}

// setAddresses sets the command's address flags from the profile. It clears those for which the profile has no address,
// because their defaults may lead to another cluster.
func (u ProfileUse) setAddresses(cmd *cobra.Command, ports []profile.Port) error {
	f := cmd.Flags()
	known := slices.ContainsFunc(ports, func(port profile.Port) bool { return len(u.Addresses(port)) > 0 })
	switch {
	case cmd.Name() == "recover" && !known: // the profile of a standalone server
		return nil
	case !known:
		return fmt.Errorf("the profile %s has no %s address; add one, or pass --%[2]s", u.Path, ports[0])
	}
	var err error
	for _, port := range ports {
		var address string
		switch list := u.Addresses(port); {
		case len(list) == 0:
		case port == profile.Kafka:
			address = strings.Join(list, ",")
		case port == profile.Cluster:
			address = respondingController(f, list)
		default:
			address = list[0] // the HTTP port; if that is down, weir cost asks the controllers
		}
		err = errors.Join(err, f.Lookup(string(port)).Value.Set(address))
	}
	return err
}

// recoversStandalone reports whether cmd is weir recover with the flags of a standalone server, which needs no profile.
func recoversStandalone(cmd *cobra.Command) bool {
	local := slices.ContainsFunc([]string{"data", "objstore-config", "diskless"}, cmd.Flags().Changed)
	return cmd.Name() == "recover" && local && !cmd.Flags().Changed("cluster")
}

// respondingController returns the first controller that responds. If none does it returns the first of all, whose
// error the command then reports.
func respondingController(f *pflag.FlagSet, addresses []string) string {
	value := func(name string) string { return f.Lookup("cluster-tls-" + name).Value.String() }
	var target AdminTarget
	target.TLS.Files.CA, target.TLS.Files.Cert, target.TLS.Files.Key = value("ca"), value("cert"), value("key")
	target.TLS.ServerName = value("server-name")
	for _, address := range addresses {
		_, err := WithControllers(target, func(sc *host.Scope, h host.Host) (struct{}, error) {
			_, err := AskStatus(sc, rpc.NewPool(sc, h, rpc.PoolConfig{Node: -1}), address)
			return struct{}{}, err
		})
		if err == nil {
			return address
		}
	}
	return addresses[0]
}
