package profile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/weirmq/weir/internal/config/yamlfile"
	"github.com/weirmq/weir/objectstore/storefile"
)

const (
	// None is the name that turns profiles off.
	None = "none"
	// DefaultDir is where weir init writes, and so where Find looks, below the working directory.
	DefaultDir = "weir-cluster"
	// ClientDir is the directory of the profile among those that weir init writes.
	ClientDir = "client"
	// FileName is the name of a profile in a directory.
	FileName = "profile.yaml"
)

// Profile says how to reach one cluster.
type Profile struct {
	Path      string
	addresses map[Port][]string
	values    map[string]string // by flag name; paths are absolute
}

// Find loads the profile with that name, which is a file, a directory with one, or None. Without a name it looks in
// DefaultDir and then in the user's configuration directory. It returns nil if there is none.
func Find(name string) (*Profile, error) {
	switch name {
	case None:
		return nil, nil
	case "":
		return search()
	}
	for _, path := range []string{filepath.Join(name, FileName), filepath.Join(name, ClientDir, FileName)} {
		if _, err := os.Stat(path); err == nil {
			return Load(path)
		}
	}
	return Load(name)
}

func search() (*Profile, error) {
	local := filepath.Join(DefaultDir, ClientDir, FileName)
	switch info, err := os.Stat(local); {
	case err == nil:
		return loadIfTrusted(local, info)
	case !isAbsent(err): // do not fall back to the user's profile, which may be for another cluster
		return nil, fmt.Errorf("read the profile: %w; --profile %s ignores it", err, None)
	}
	path := UserPath()
	if path == "" {
		return nil, nil
	}
	p, err := Load(path)
	if err != nil {
		return nil, fmt.Errorf("%w; --profile %s ignores it", err, None)
	}
	return p, nil
}

// UserPath returns the path of the profile in the user's configuration directory, or "" if there is none.
func UserPath() string {
	dir := os.Getenv("XDG_CONFIG_HOME")
	if !filepath.IsAbs(dir) {
		home, err := os.UserHomeDir()
		if err != nil {
			return ""
		}
		dir = filepath.Join(home, ".config")
	}
	path := filepath.Join(dir, "weir", FileName)
	// A service user often inherits a home directory that it may not read.
	if _, err := os.Stat(path); err != nil {
		return ""
	}
	return path
}

func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// loadIfTrusted loads a profile that was found in the working directory, and not named by the user. Such a profile may
// have come with a checkout, an archive or a shared directory, and could send any file to a server as a password. So it
// must be private to the user, and may name only files in its own directory.
func loadIfTrusted(path string, info fs.FileInfo) (*Profile, error) {
	advice := fmt.Sprintf("if you trust it, pass --profile %s, and otherwise --profile %s", DefaultDir, None)
	stat, known := info.Sys().(*syscall.Stat_t)
	if !known || int(stat.Uid) != os.Geteuid() || info.Mode().Perm()&0o077 != 0 {
		return nil, fmt.Errorf("%s is not private to this user; %s", path, advice)
	}
	p, err := Load(path)
	if err != nil {
		return nil, fmt.Errorf("%w; --profile %s ignores it", err, None)
	}
	dir := resolved(filepath.Dir(path)) + string(filepath.Separator)
	for _, s := range settings {
		if file := p.values[s.name]; s.isPath && file != "" && !strings.HasPrefix(resolved(file), dir) {
			return nil, fmt.Errorf("%s: %s is outside its directory; %s", path, s.name, advice)
		}
	}
	return p, nil
}

// resolved returns path as an absolute path without symbolic links. If the file is missing, only its directory is
// resolved.
func resolved(path string) string {
	path, _ = filepath.Abs(path) // it fails only without a working directory, where no profile is found
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return filepath.Join(resolved(filepath.Dir(path)), filepath.Base(path))
}

// Load reads a profile. Relative paths in it start at its directory.
func Load(path string) (*Profile, error) {
	data, err := yamlfile.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EISDIR) {
		return nil, fmt.Errorf("no profile at %s; weir init writes one as %s/%s", path, ClientDir, FileName)
	}
	if err != nil {
		return nil, fmt.Errorf("read the profile: %w", err)
	}
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		target = path // a pipe
	}
	dir, err := filepath.Abs(filepath.Dir(target))
	if err != nil {
		return nil, fmt.Errorf("read the profile: %w", err)
	}
	p, err := parse(path, dir, data)
	return p, storefile.Redact(err)
}

func parse(path, dir string, data []byte) (*Profile, error) {
	doc, err := yamlfile.Parse(path, "client profile", data)
	if err != nil {
		return nil, err
	}
	p := &Profile{Path: path, addresses: map[Port][]string{}, values: map[string]string{}}
	for _, port := range Ports {
		p.addresses[port] = readAddresses(doc, port)
	}
	for _, s := range settings {
		if value := readSetting(doc, s, dir); value != "" {
			p.values[s.name] = value
		}
	}
	return p, doc.Err()
}

// readAddresses accepts a list, or one value with commas.
func readAddresses(doc *yamlfile.Document, port Port) (addresses []string) {
	value := doc.Optional(string(port))
	items := value.Items()
	if len(items) == 0 {
		items = []yamlfile.Value{value}
	}
	for _, item := range items {
		for _, address := range splitAddresses(doc.Text(item)) {
			if _, valid := parseEndpoint(port, address); !valid {
				doc.Fail(item, fmt.Sprintf("expected host:port, found %.60q", address))
			}
			addresses = append(addresses, address)
		}
	}
	return addresses
}

func readSetting(doc *yamlfile.Document, s setting, dir string) string {
	value := doc.Optional(s.name)
	if s.name == "tls" {
		if doc.Bool(value) {
			return "true"
		}
		return ""
	}
	text := strings.TrimSpace(doc.Text(value))
	if text == "" || !s.isPath {
		return text
	}
	path, err := storefile.ExpandHome(text)
	if err != nil {
		doc.Fail(value, err.Error())
	}
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}
