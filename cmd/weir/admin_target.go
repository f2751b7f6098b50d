package main

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/host/oshost"
	"github.com/weirmq/weir/internal/config/profile"
	"github.com/weirmq/weir/internal/security/tlsnet"
	"github.com/weirmq/weir/internal/store/storefile"
)

const defaultClusterAddr = "127.0.0.1:9192"

// clusterTLS holds the TLS settings of the cluster port that servers and admin commands share.
type clusterTLS struct {
	files      tlsnet.Files
	serverName string
}

func (t *clusterTLS) flags(f *pflag.FlagSet) {
	f.StringVar(&t.files.Cert, "cluster-tls-cert", "", "PEM certificate FILE for mutual TLS on the cluster port")
	f.StringVar(&t.files.Key, "cluster-tls-key", "", "PEM private key FILE of --cluster-tls-cert")
	f.StringVar(&t.files.CA, "cluster-tls-ca", "", "PEM FILE of the CAs that sign node and administrator certificates")
	f.StringVar(&t.serverName, "cluster-tls-server-name", "",
		"DNS name that every node's certificate must contain (default: any certificate of --cluster-tls-ca)")
}

func (t clusterTLS) enabled() bool { return t != clusterTLS{} }

func (t clusterTLS) validate() error {
	if t.enabled() && (t.files.Cert == "" || t.files.Key == "" || t.files.CA == "") {
		return errors.New("cluster TLS requires all of --cluster-tls-cert, --cluster-tls-key and --cluster-tls-ca")
	}
	return nil
}

// orEnvironment fills unset fields from the variables that a server reads.
func (t clusterTLS) orEnvironment() clusterTLS {
	return clusterTLS{
		files: tlsnet.Files{
			Cert: pathFlagOrEnv(t.files.Cert, "cluster-tls-cert"),
			Key:  pathFlagOrEnv(t.files.Key, "cluster-tls-key"),
			CA:   pathFlagOrEnv(t.files.CA, "cluster-tls-ca"),
		},
		serverName: flagOrEnv(t.serverName, "cluster-tls-server-name"),
	}
}

func flagOrEnv(value, flag string) string {
	return cmp.Or(value, os.Getenv(variableName(flag)))
}

// pathFlagOrEnv is flagOrEnv for a file to read. A path that cannot be resolved fails when it is opened.
func pathFlagOrEnv(value, flag string) string {
	path := flagOrEnv(value, flag)
	if resolved, err := storefile.ResolvePath(path); err == nil {
		return resolved
	}
	return path
}

// adminTarget is the cluster that an admin command connects to.
type adminTarget struct {
	addr string
	tls  clusterTLS
}

func (a *adminTarget) flags(f *pflag.FlagSet, defaultAddr string) {
	f.StringVar(&a.addr, "cluster", defaultAddr, "--cluster-listen address of any controller")
	profileFlag(f, profile.Cluster)
	a.tls.flags(f)
}

// withControllers runs fn on a host that stores nothing, and whose network uses the target's TLS settings.
func withControllers[T any](target adminTarget, fn func(*host.Scope, host.Host) (T, error)) (T, error) {
	var none T
	settings := target.tls.orEnvironment()
	if err := settings.validate(); err != nil {
		return none, connectError{err}
	}
	machine, err := oshost.New(oshost.Config{Data: os.TempDir(), Log: slog.DiscardHandler})
	if err != nil {
		return none, err
	}
	defer machine.Close(nil)
	var h host.Host = machine
	if settings.enabled() {
		credentials, err := tlsnet.Load(settings.files, nil)
		if err != nil {
			return none, connectError{fmt.Errorf("cluster TLS: %w", err)}
		}
		h = host.WithNetwork(h, tlsnet.Network{Host: machine, Client: credentials.PeerConfig(settings.serverName)})
	}
	return onHost(h, func(sc *host.Scope) (T, error) { return fn(sc, h) })
}

// contactError explains a failure to reach the first controller.
func contactError(addr string, err error) error {
	advice := "set --cluster to the --cluster-listen address of a controller"
	if strings.Contains(strings.ToLower(err.Error()), "tls") { // crypto/tls exports no types for most of its errors
		advice = "check --cluster-tls-cert, --cluster-tls-key and --cluster-tls-ca"
	}
	return connectError{fmt.Errorf("contact the controller at %s: %w; %s", addr, err, advice)}
}
