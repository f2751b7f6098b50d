package cli

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/cmd/weir/internal/profile"
	"github.com/weirmq/weir/internal/schema"
	"github.com/weirmq/weir/internal/security/tlsnet"
)

// RegistryOptions say how a command, or a server's console, reaches a schema registry.
type RegistryOptions struct {
	urls                          string
	user, passwordFile, tokenFile string
	files                         tlsnet.Files

	flags *pflag.FlagSet
}

// Flags adds the options to f. purpose completes the help of the URL.
func (o *RegistryOptions) Flags(f *pflag.FlagSet, purpose string) {
	const name = profile.Registry
	own := pflag.NewFlagSet(name, pflag.ContinueOnError)
	own.StringVar(&o.urls, name, "", "URL of a schema registry with Confluent's API, or none, "+purpose)
	own.StringVar(&o.user, name+"-user", "", "user for HTTP Basic at the schema registry")
	own.StringVar(&o.passwordFile, name+"-password-file", "", "FILE with the password of --"+name+"-user")
	own.StringVar(&o.tokenFile, name+"-token-file", "", "FILE with a bearer token for the schema registry")
	own.StringVar(&o.files.CA, name+"-tls-ca", "",
		"PEM FILE of the CAs that sign the schema registry's certificate (default: the system's)")
	own.StringVar(&o.files.Cert, name+"-tls-cert", "", "PEM client certificate FILE for the schema registry")
	own.StringVar(&o.files.Key, name+"-tls-key", "", "PEM private key FILE of --"+name+"-tls-cert")
	f.AddFlagSet(own)
	o.flags = own
}

// ReadEnvironment sets each flag that the command line has not set from its WEIR_CLIENT_ variable.
func (o *RegistryOptions) ReadEnvironment() error { return readClientEnvironment(o.flags) }

// Enabled reports whether the options name a registry.
func (o *RegistryOptions) Enabled() bool { return o.urls != "" && o.urls != profile.None }

// Validate checks the options against each other, and reads no file.
func (o *RegistryOptions) Validate() error {
	switch {
	case o.urls == profile.None:
		return nil
	case o.urls == "" && (cmp.Or(o.user, o.passwordFile, o.tokenFile) != "" || o.files != tlsnet.Files{}):
		return errors.New("the login and the TLS settings of a schema registry need its URL; set --schema-registry")
	case (o.user == "") != (o.passwordFile == ""):
		return errors.New("--schema-registry-user and --schema-registry-password-file must be set together")
	case o.user != "" && o.tokenFile != "":
		return errors.New("--schema-registry-user and --schema-registry-token-file are mutually exclusive")
	}
	return nil
}

// Open returns nil if the options name no registry. It reads their files, and sends no request.
func (o *RegistryOptions) Open(fieldBytesMax int, log *slog.Logger) (*schema.Registry, error) {
	err := o.Validate()
	if err != nil || !o.Enabled() {
		return nil, err
	}
	cfg := schema.Config{URLs: o.urls, User: o.user, FieldBytesMax: fieldBytesMax}
	switch {
	case o.passwordFile != "":
		cfg.Secret, err = followSecret("schema-registry-password-file", o.passwordFile)
	case o.tokenFile != "":
		cfg.Secret, err = followSecret("schema-registry-token-file", o.tokenFile)
	}
	if err != nil {
		return nil, err
	}
	if o.files != (tlsnet.Files{}) {
		credentials, err := tlsnet.Load(o.files, log)
		if err != nil {
			return nil, fmt.Errorf("the TLS files of --schema-registry: %w", err)
		}
		cfg.TLS = credentials.ClientConfig()
	}
	registry, err := schema.Open(cfg)
	if err != nil {
		return nil, fmt.Errorf("--schema-registry: %w", err)
	}
	return registry, nil
}

// followSecret returns a function that reads a file again at each call, so that a rotation needs no restart. It gives
// the last secret if the file is unreadable, or is a pipe.
func followSecret(flag, path string) (func() string, error) {
	first, err := ReadSecret(flag, path)
	if err != nil {
		return nil, err
	}
	var last atomic.Pointer[string]
	last.Store(&first)
	return func() string {
		info, err := os.Stat(path)
		if err != nil || !info.Mode().IsRegular() {
			return *last.Load()
		}
		secret, err := ReadSecret(flag, path)
		if err == nil {
			last.Store(&secret)
		}
		return *last.Load()
	}, nil
}
