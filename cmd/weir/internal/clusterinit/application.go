package clusterinit

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/weirmq/weir/cmd/weir/internal/profile"
)

// Login says how a new user reaches a cluster.
type Login struct {
	User      string
	Brokers   string // separated by commas
	Mechanism string // one that the listener offers
	TLS       bool
	CAFile    string // "" for the system's CAs
	Profile   string // the path of the profile in use, beside which weir init may have written client files; or ""
}

// ClientFiles is a directory that WriteClient has written.
type ClientFiles struct {
	Password     string
	PasswordFile string // its name in the directory
	Tuned        bool   // the files have the settings of the administrator's

	written tree
}

// plainName matches the names that need no escaping in a path, a properties file or a JAAS configuration.
var plainName = regexp.MustCompile(`^\w[\w.@-]{0,199}$`)

// CheckUserName refuses a name that WriteClient cannot put into the files.
func CheckUserName(name string) error {
	if name == "ANONYMOUS" {
		return errors.New("the user name ANONYMOUS stands for clients without a login; choose another")
	}
	if !plainName.MatchString(name) {
		return fmt.Errorf("user %.60q: expected up to 200 ASCII letters, digits and . _ @ -, beginning with a letter or "+
			"a digit; weir user set takes any name", name)
	}
	return nil
}

// WriteClient writes a new password and the client files of a user into a directory that is empty or does not exist.
func WriteClient(dir string, login Login) (*ClientFiles, error) {
	path, err := absoluteDir(dir)
	err = errors.Join(err, CheckUserName(login.User))
	if err != nil {
		return nil, err
	}
	entries, _ := os.ReadDir(path) // if it cannot be read, the first write fails
	if len(entries) > 0 {
		return nil, fmt.Errorf("%s is not empty; choose another directory with --dir", dir)
	}
	client := kafkaClient{
		user: login.User, password: strings.TrimSpace(string(randomSecret())), tls: login.TLS,
		brokers:       strings.Join(strings.Fields(strings.ReplaceAll(login.Brokers, ",", " ")), ","),
		javaMechanism: login.Mechanism, librdkafkaMechanism: login.Mechanism, settings: map[string]string{},
	}
	client.ca, err = readCertificates(login.CAFile)
	err = errors.Join(err, client.inherit(login.Profile))
	if err != nil {
		return nil, err
	}
	files := &ClientFiles{
		Password: client.password, PasswordFile: login.User + ".password", Tuned: len(client.settings) > 0,
	}
	t := &files.written
	t.missingDirs(path)
	t.public(path, ".gitignore", []byte("*\n"))
	t.secret(path, files.PasswordFile, []byte(client.password+"\n"))
	if len(client.ca) > 0 {
		t.public(path, "ca.crt", client.ca)
	}
	t.secret(path, profile.FileName, client.profile(files.PasswordFile))
	client.addFiles(t, path)
	return files, t.write()
}

// Remove deletes what WriteClient has written.
func (f *ClientFiles) Remove() error { return f.written.remove() }

// Describe has a line for each file that a client takes.
func (f *ClientFiles) Describe() string {
	var text strings.Builder
	for _, file := range [][2]string{
		{javaFile, "for Java"}, {producerFile, "for librdkafka's producers"}, {librdkafkaFile, "for its consumers"},
		{profile.FileName, "for weir --profile"}, {f.PasswordFile, "for other clients"},
	} {
		fmt.Fprintf(&text, "  %-*s  %s\n", len(producerFile), file[0], file[1])
	}
	return text.String()
}

// readCertificates leaves out anything else that the file has, such as a private key.
func readCertificates(path string) (certificates []byte, _ error) {
	if path == "" {
		return nil, nil
	}
	rest, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("--tls-ca: %w", err)
	}
	for {
		var block *pem.Block
		block, rest = pem.Decode(rest)
		if block == nil {
			return certificates, nil
		}
		if block.Type == "CERTIFICATE" {
			certificates = append(certificates, pem.EncodeToMemory(block)...)
		}
	}
}

func (k *kafkaClient) profile(passwordFile string) []byte {
	text := fmt.Appendf(nil, "# The weir CLI's profile for this user.\nbroker: %q\nuser: %q\npassword-file: %q\n"+
		"sasl-mechanism: %s\ntls: %t\n", k.brokers, k.user, passwordFile, k.javaMechanism, k.tls)
	if len(k.ca) > 0 {
		text = append(text, "tls-ca: ca.crt\n"...)
	}
	return text
}

// inheritedLines are the beginnings of the lines that an application gets from the administrator's files. No other
// line is copied, because it may hold a secret.
var inheritedLines = slices.Concat(javaSizeLines, producerSizeLines, []string{
	"request.timeout.ms=", "metadata.recovery.rebootstrap.trigger.ms=", zoneHelp, "#client.id=", "#client.rack=",
})

// inherit takes the addresses, the mechanisms and the settings from the files beside a profile, where those exist.
func (k *kafkaClient) inherit(profilePath string) error {
	target, err := filepath.EvalSymlinks(profilePath)
	if profilePath == "" || err != nil { // a pipe has no neighbours
		return nil //nolint:nilerr // the files then have only the login
	}
	for _, name := range []string{javaFile, librdkafkaFile, producerFile} {
		data, err := os.ReadFile(filepath.Join(filepath.Dir(target), name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return fmt.Errorf("read the cluster's client settings: %w", err)
		}
		for line := range strings.Lines(string(data)) {
			k.inheritLine(name, strings.TrimSpace(line))
		}
	}
	return nil
}

func (k *kafkaClient) inheritLine(file, line string) {
	key, value, _ := strings.Cut(line, "=")
	takesPassword := key == "sasl.mechanism" && (value == "PLAIN" || strings.HasPrefix(value, "SCRAM-"))
	switch {
	case key == "bootstrap.servers": // the nodes' bootstrap-brokers name the same ones
		k.brokers = value
	case takesPassword && file == javaFile:
		k.javaMechanism = value
	case takesPassword:
		k.librdkafkaMechanism = value
	case slices.ContainsFunc(inheritedLines, func(start string) bool { return strings.HasPrefix(line+"\n", start) }):
		k.settings[file] += line + "\n"
	}
}
