package cli

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/cmd/weir/internal/profile"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/internal/security/tlsnet"
	"github.com/weirmq/weir/objectstore/storefile"
)

const DefaultClusterAddr = "127.0.0.1:9192"

// ClusterTLS holds the TLS settings of the cluster port that servers and admin commands share.
type ClusterTLS struct {
	Files      tlsnet.Files
	ServerName string
}

func (t *ClusterTLS) Flags(f *pflag.FlagSet) {
	f.StringVar(&t.Files.Cert, "cluster-tls-cert", "", "PEM certificate FILE for mutual TLS on the cluster port")
	f.StringVar(&t.Files.Key, "cluster-tls-key", "", "PEM private key FILE of --cluster-tls-cert")
	f.StringVar(&t.Files.CA, "cluster-tls-ca", "", "PEM FILE of the CAs that sign node and administrator certificates")
	f.StringVar(&t.ServerName, "cluster-tls-server-name", "",
		"DNS name that every node's certificate must contain (default: any certificate of --cluster-tls-ca)")
}

func (t ClusterTLS) Enabled() bool { return t != ClusterTLS{} }

func (t ClusterTLS) Validate() error {
	if t.Enabled() && (t.Files.Cert == "" || t.Files.Key == "" || t.Files.CA == "") {
		return errors.New("cluster TLS requires all of --cluster-tls-cert, --cluster-tls-key and --cluster-tls-ca")
	}
	return nil
}

// orEnvironment fills unset fields from the variables that a server reads.
func (t ClusterTLS) orEnvironment() ClusterTLS {
	return ClusterTLS{
		Files: tlsnet.Files{
			Cert: PathFlagOrEnv(t.Files.Cert, "cluster-tls-cert"),
			Key:  PathFlagOrEnv(t.Files.Key, "cluster-tls-key"),
			CA:   PathFlagOrEnv(t.Files.CA, "cluster-tls-ca"),
		},
		ServerName: FlagOrEnv(t.ServerName, "cluster-tls-server-name"),
	}
}

// FlagOrEnv returns value or, if that is empty, the environment variable of the named flag.
func FlagOrEnv(value, flag string) string {
	return cmp.Or(value, os.Getenv(VariableName(flag)))
}

// PathFlagOrEnv is FlagOrEnv for a file to read. A path that cannot be resolved fails when it is opened.
func PathFlagOrEnv(value, flag string) string {
	path := FlagOrEnv(value, flag)
	if resolved, err := storefile.ResolvePath(path); err == nil {
		return resolved
	}
	return path
}

// AdminTarget is the cluster that an admin command connects to.
type AdminTarget struct {
	Addr string
	TLS  ClusterTLS
}

func (a *AdminTarget) Flags(f *pflag.FlagSet, defaultAddr string) {
	f.StringVar(&a.Addr, "cluster", defaultAddr, "--cluster-listen address of any controller")
	profileFlag(f, profile.Cluster)
	a.TLS.Flags(f)
}

// WithControllers runs fn on a host that stores nothing, and whose network uses the target's TLS settings.
func WithControllers[T any](target AdminTarget, fn func(*host.Scope, host.Host) (T, error)) (T, error) {
	var none T
	settings := target.TLS.orEnvironment()
	if err := settings.Validate(); err != nil {
		return none, ConnectError{err}
	}
	machine, err := oshost.New(oshost.Config{Data: os.TempDir(), Log: slog.DiscardHandler})
	if err != nil {
		return none, err
	}
	defer machine.Close(nil)
	var h host.Host = machine
	if settings.Enabled() {
		credentials, err := tlsnet.Load(settings.Files, nil)
		if err != nil {
			return none, ConnectError{fmt.Errorf("cluster TLS: %w", err)}
		}
		h = host.WithNetwork(h, tlsnet.Network{Host: machine, Client: credentials.PeerConfig(settings.ServerName)})
	}
	return OnHost(h, func(sc *host.Scope) (T, error) { return fn(sc, h) })
}

// ErrNoController is wrapped by the errors of ContactError. The command has not yet asked for any change.
var ErrNoController = errors.New("no controller responds")

// callPrefix matches what package rpc puts before the cause of a failed call, which means nothing to a user.
var callPrefix = regexp.MustCompile(`call method \d+ of \S+: (rpc: unreachable: )?`)

// ContactError explains a failure to reach the first controller.
func ContactError(addr string, err error) error {
	advice := "set --cluster to the --cluster-listen address of a controller, which only a cluster has"
	if strings.Contains(strings.ToLower(err.Error()), "tls") { // crypto/tls exports no types for most of its errors
		advice = "check --cluster-tls-cert, --cluster-tls-key and --cluster-tls-ca"
	}
	cause := callPrefix.ReplaceAllString(err.Error(), "")
	return ConnectError{fmt.Errorf("%w at %s: %s; %s", ErrNoController, addr, cause, advice)}
}
