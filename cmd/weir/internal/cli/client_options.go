package cli

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirmq/weir/cmd/weir/internal/profile"
	"github.com/weirmq/weir/internal/security/tlsnet"
	"github.com/weirmq/weir/internal/zone"
)

// ClientOptions say how a command reaches the Kafka listener of a cluster.
type ClientOptions struct {
	Brokers string
	zone    string

	TLS        bool
	Files      tlsnet.Files
	serverName string

	Mechanism, User, passwordFile, TokenFile string

	Password string // from a benchmark driver file; no flag sets it

	Inherited *pflag.FlagSet // the flags that have an environment variable
}

// clientEnvPrefix differs from the server's, so that a command in a server's container does not use the server's key.
const clientEnvPrefix = "WEIR_CLIENT_"

// Flags adds the options to cmd and its subcommands.
func (o *ClientOptions) Flags(cmd *cobra.Command) {
	cmd.PersistentFlags().StringVarP(&o.Brokers, "broker", "b", cmp.Or(os.Getenv("WEIR_BROKER"), "127.0.0.1:9092"),
		"addresses of one or more brokers, separated by commas")
	profileFlag(cmd.PersistentFlags(), profile.Kafka)
	f := pflag.NewFlagSet("client", pflag.ContinueOnError)
	f.BoolVar(&o.TLS, "tls", false, "connect with TLS; the other --tls flags imply it")
	f.StringVar(&o.Files.CA, "tls-ca", "", "PEM FILE of the CAs that sign broker certificates (default: the system's)")
	f.StringVar(&o.Files.Cert, "tls-cert", "", "PEM client certificate FILE, for mutual TLS")
	f.StringVar(&o.Files.Key, "tls-key", "", "PEM private key FILE of --tls-cert")
	f.StringVar(&o.serverName, "tls-server-name", "", "name to expect in broker certificates (default: the host)")
	f.StringVar(&o.User, "user", "", "SASL user; the password is in --password-file or "+clientEnvPrefix+"PASSWORD")
	f.StringVar(&o.passwordFile, "password-file", "", "FILE with the password of --user")
	f.StringVar(&o.Mechanism, "sasl-mechanism", "",
		"for --user: SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN (default: the first that works; PLAIN only with TLS)")
	f.StringVar(&o.TokenFile, "token-file", "", "FILE with a token for SASL OAUTHBEARER")
	cmd.PersistentFlags().AddFlagSet(f)
	o.Inherited = f
}

// ZoneFlag adds --zone to a command that moves records.
func (o *ClientOptions) ZoneFlag(f *pflag.FlagSet) {
	f.StringVar(&o.zone, "zone", "", "availability zone of this client, as in the brokers' --rack")
}

// KafkaOptions returns the options of a Kafka client. It reads the environment, and the files that o names.
func (o *ClientOptions) KafkaOptions() ([]kgo.Opt, error) {
	if err := o.ReadEnvironment(); err != nil {
		return nil, err
	}
	seeds := o.seeds()
	if len(seeds) == 0 {
		return nil, errors.New("--broker is empty; specify host:port")
	}
	opts := []kgo.Opt{kgo.SeedBrokers(seeds...), kgo.ClientID("weir-cli")}
	if o.zone != "" {
		if err := zone.CheckName(o.zone); err != nil {
			return nil, err
		}
		opts = append(opts, kgo.ClientID("weir-cli,zone="+o.zone), kgo.Rack(o.zone))
	}
	if o.UsesTLS() {
		credentials, err := tlsnet.Load(o.Files, slog.New(slog.DiscardHandler))
		if err != nil {
			return nil, err
		}
		config := credentials.ClientConfig()
		config.ServerName = o.serverName
		opts = append(opts, kgo.DialTLSConfig(config))
	}
	if o.User == "" && o.TokenFile == "" && o.passwordFile == "" {
		return opts, nil
	}
	mechanism, err := o.saslMechanism()
	return append(opts, kgo.SASL(mechanism)), err
}

func (o *ClientOptions) seeds() []string {
	return strings.FieldsFunc(o.Brokers, func(r rune) bool { return r == ',' || r == ' ' })
}

// UsesTLS reports whether the options turn TLS on.
func (o *ClientOptions) UsesTLS() bool {
	return o.TLS || o.Files != tlsnet.Files{} || o.serverName != ""
}

// ReadEnvironment sets each flag of Inherited that the command line has not set from its WEIR_CLIENT_ variable.
func (o *ClientOptions) ReadEnvironment() error { return readClientEnvironment(o.Inherited) }

func readClientEnvironment(flags *pflag.FlagSet) (err error) {
	flags.VisitAll(func(f *pflag.Flag) {
		name := VariableName("client-" + f.Name)
		if value := os.Getenv(name); value != "" && !f.Changed && err == nil {
			if err = f.Value.Set(value); err != nil {
				err = fmt.Errorf("%s: %w", name, err)
			}
		}
	})
	return err
}

func (o *ClientOptions) saslMechanism() (sasl.Mechanism, error) {
	if (o.User == "") == (o.TokenFile == "") {
		return nil, errors.New("SASL needs either --user with a password, or --token-file")
	}
	if o.TokenFile != "" {
		token, err := readSecretLine("--token-file", o.TokenFile)
		return oauth.Auth{Token: token}.AsMechanism(), err
	}
	password := cmp.Or(o.Password, os.Getenv(clientEnvPrefix+"PASSWORD"))
	if o.passwordFile != "" {
		var err error
		if password, err = readSecretLine("--password-file", o.passwordFile); err != nil {
			return nil, err
		}
	}
	if password == "" {
		return nil, fmt.Errorf("--user needs a password; set --password-file or %sPASSWORD", clientEnvPrefix)
	}
	switch strings.ToUpper(o.Mechanism) {
	case "", "SCRAM-SHA-256":
		return scram.Auth{User: o.User, Pass: password}.AsSha256Mechanism(), nil
	case "SCRAM-SHA-512":
		return scram.Auth{User: o.User, Pass: password}.AsSha512Mechanism(), nil
	case "PLAIN":
		return plain.Auth{User: o.User, Pass: password}.AsMechanism(), nil
	}
	return nil, fmt.Errorf("--sasl-mechanism %q: must be SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN", o.Mechanism)
}

// readSecretLine returns the content of a file without its final line break.
func readSecretLine(flag, file string) (string, error) {
	raw, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("%s: %w", flag, err)
	}
	secret := strings.TrimRight(string(raw), "\r\n")
	if secret == "" {
		return "", fmt.Errorf("%s: %s is empty", flag, file)
	}
	return secret, nil
}
