package clientprops

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
)

// maxFileBytes limits a properties file and each store that it names. A system's whole list of CAs takes 300 KiB.
const maxFileBytes = 16 << 20

// Client is what a properties file says about reaching a cluster. The zero value connects without TLS and SASL.
type Client struct {
	Brokers string   // bootstrap.servers
	Unused  []string // the keys that do not concern the connection, in the file's order

	id    string
	tls   *tlsDialer
	login sasl.Mechanism
}

// Load reads a properties file and the stores that it names. As in Kafka, their paths are relative to the working
// directory.
func Load(path string) (Client, error) {
	data, err := readFile(path)
	if err != nil {
		return Client{}, err
	}
	client, err := read(data)
	if err != nil {
		return Client{}, fmt.Errorf("%s: %w", path, err)
	}
	return client, nil
}

// Options returns the options of a client, except for its seed brokers.
func (c Client) Options() []kgo.Opt {
	var opts []kgo.Opt
	if c.id != "" {
		opts = append(opts, kgo.ClientID(c.id))
	}
	if c.tls != nil {
		opts = append(opts, kgo.Dialer(c.tls.dial))
	}
	if c.login != nil {
		opts = append(opts, kgo.SASL(c.login))
	}
	return opts
}

func read(data []byte) (Client, error) {
	f, err := parse(data)
	if err != nil {
		return Client{}, err
	}
	if providers := f.take("config.providers"); providers.value != "" {
		return Client{}, providers.refuse("configuration providers are not supported; write the values into the file")
	}
	c := Client{Brokers: f.take("bootstrap.servers", "metadata.broker.list").value, id: f.take("client.id").value}
	stated := f.take("security.protocol")
	protocol, err := stated.oneOf("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL")
	if err != nil {
		return Client{}, err
	}
	if strings.HasSuffix(protocol, "SSL") {
		if c.tls, err = readTLS(f); err != nil {
			return Client{}, err
		}
	}
	if strings.HasPrefix(protocol, "SASL") {
		if c.login, err = readSASL(f); err != nil {
			return Client{}, err
		}
	}
	return c, c.reviewRest(f, stated.present())
}

var (
	securityKey = regexp.MustCompile(`(?i)^(?:enable\.)?(ssl|sasl|security)[._-]`)
	// prefixedKey matches the files of Connect and MirrorMaker, which have settings such as consumer.security.protocol.
	prefixedKey = regexp.MustCompile(`(?i)[._]security[._]protocol$`)
	// tuningKey matches the security settings that change neither who is trusted nor how the client identifies itself.
	tuningKey = regexp.MustCompile(`^(sasl\.(kerberos|login\.(refresh|retry|connect|read))\..*|` +
		`ssl\.((key|trust)manager\.algorithm|secure\.random\.implementation|client\.auth))$`)
	// plainKey matches what is safe to print. Any other key may be a piece of a secret that was broken across lines.
	plainKey = regexp.MustCompile(`^([a-z][a-z0-9_-]*(\.[a-z0-9_-]+)+|acks|retries|debug)$`)
)

// reviewRest lists the settings that nothing has taken, and refuses those on which the user's security may depend.
func (c *Client) reviewRest(f file, protocolStated bool) error {
	for _, s := range slices.SortedFunc(maps.Values(f), func(a, b setting) int { return cmp.Compare(a.line, b.line) }) {
		family := securityKey.FindStringSubmatch(s.key)
		switch {
		case prefixedKey.MatchString(s.key) && !protocolStated:
			return s.refuse("write the connection's settings without a prefix, as in security.protocol")
		case family == nil, s.value == "", tuningKey.MatchString(s.key):
		case !protocolStated:
			return s.refuse("the file lacks security.protocol; set that to SSL, SASL_SSL, SASL_PLAINTEXT or PLAINTEXT")
		case family[1] == "ssl" && c.tls == nil, family[1] == "sasl" && c.login == nil:
		default:
			return s.refuse("this security setting is not supported here; check its spelling, or remove it if the " +
				"connection is safe without it")
		}
		if plainKey.MatchString(s.key) {
			c.Unused = append(c.Unused, s.key)
		} else {
			c.Unused = append(c.Unused, fmt.Sprintf("line %d", s.line))
		}
	}
	return nil
}

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	data, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if len(data) > maxFileBytes {
		return nil, fmt.Errorf("%s is larger than %d MiB", path, maxFileBytes>>20)
	}
	return data, err
}
