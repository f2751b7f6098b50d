package zonalfile

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirmq/weir/internal/config/yamlfile"
	"github.com/weirmq/weir/internal/units"
	"github.com/weirmq/weir/internal/zone"
	"github.com/weirmq/weir/objectstore/storefile"
	"github.com/weirmq/weir/wal/zonal"
)

const (
	// configDir stands for the directory of the file, as in a server's configuration.
	configDir = "${CONFIG_DIR}"
	// costMax is far above any price list. It catches a price that was given in another unit.
	costMax = 1000
)

// File is the content of a valid file.
type File struct {
	Stores []Store // none, two or three, in different zones
	// Limits has the defaults for the keys that the file leaves out.
	Limits zonal.Limits
	// Priced says that the file sets commit_cost or mib_cost.
	Priced bool
}

// Store is one entry of the list.
type Store struct {
	Zone string
	// Source is a valid store URL, which holds no secret, or the absolute path of a store's configuration file.
	Source string
}

// Read reads and checks the file at path. It does not open the stores or their configuration files.
func Read(path string) (File, error) {
	data, err := yamlfile.ReadFile(path)
	if err != nil {
		return File{}, err
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return File{}, err
	}
	d, err := yamlfile.Parse(path, `list of zonal stores, or "stores: []"`, data)
	if err != nil {
		return File{}, err
	}
	stores, err := readStores(d, dir)
	file := File{Stores: stores, Limits: zonal.DefaultLimits()}
	file.readLimits(d)
	return file, errors.Join(d.Err(), err)
}

// readStores returns the errors within entries, and records the others in d.
func readStores(d *yamlfile.Document, dir string) (stores []Store, err error) {
	list := d.Required("stores")
	switch {
	case !list.Present():
		return nil, nil
	case !list.IsList():
		d.Fail(list, fmt.Sprintf("expected a list of entries such as - {zone: a, url: URL}, or [] for none; found %s", list))
		return nil, nil
	case list.Len() == 1 || list.Len() > zonal.MaxStores:
		d.Fail(list, fmt.Sprintf("found %s; list two or three stores, each in its own zone, or [] for none", list))
		return nil, nil
	}
	for _, item := range list.Items() {
		entry := d.Mapping(item)
		if entry == nil {
			continue
		}
		store := Store{Zone: readZone(entry, item), Source: readSource(entry, item, dir)}
		switch {
		case entry.Errors() > 0:
		case slices.ContainsFunc(stores, func(other Store) bool { return strings.EqualFold(other.Zone, store.Zone) }):
			entry.Fail(item, fmt.Sprintf("a second store in zone %q, whose loss would take both copies; list one store "+
				"for each zone", store.Zone))
		case slices.ContainsFunc(stores, func(other Store) bool { return other.Source == store.Source }):
			entry.Fail(item, store.Source+" is listed twice; two copies in one store are no safer than one")
		}
		stores = append(stores, store)
		err = errors.Join(err, entry.Err())
	}
	return stores, err
}

func readZone(entry *yamlfile.Document, item yamlfile.Value) string {
	value := entry.Optional("zone")
	name := strings.TrimSpace(entry.Text(value))
	if !value.Present() {
		entry.Fail(item, "the entry needs a zone, spelled as in the --rack of the brokers there")
	} else if err := zone.CheckName(name); err != nil {
		entry.Fail(value, err.Error())
	}
	return name
}

func readSource(entry *yamlfile.Document, item yamlfile.Value, dir string) string {
	address := entry.Optional("url")
	config := entry.Optional("config")
	if address.Present() == config.Present() {
		entry.Fail(item, "the entry needs either url, or config with the path of a store's configuration file")
		return ""
	}
	if address.Present() {
		escaped := (&url.URL{Path: dir}).EscapedPath()
		source := strings.ReplaceAll(strings.TrimSpace(entry.Text(address)), configDir, escaped)
		if _, err := storefile.ParseURL(source, os.Getenv); err != nil {
			entry.Fail(address, err.Error())
		}
		return source
	}
	path, err := resolveConfig(strings.TrimSpace(entry.Text(config)), dir)
	if err != nil {
		entry.Fail(config, err.Error())
	}
	return path
}

// resolveConfig starts a relative path at dir, so that the list and its stores' files can be moved together.
func resolveConfig(path, dir string) (string, error) {
	if path == "" || storefile.IsURL(path) {
		return "", errors.New("expected the path of a store's configuration file; a URL goes under the key url")
	}
	path, err := storefile.ResolvePath(strings.ReplaceAll(path, configDir, dir))
	if err != nil || filepath.IsAbs(path) {
		return path, err
	}
	return filepath.Join(dir, path), nil
}

func (f *File) readLimits(d *yamlfile.Document) {
	if value := d.Optional("max_object_size"); value.Present() {
		size, err := units.Size(d.Text(value))
		f.Limits.MaxObjectBytes = int(min(size, 1<<30)) // Validate refuses much less
		// A number without a unit, such as 448, was hardly meant as bytes. No WAL object is that small.
		if err != nil || size < 1<<10 || f.Limits.Validate() != nil {
			d.Fail(value, fmt.Sprintf("expected a size from 1KiB to 4MiB, such as 448KiB, found %s", value))
		}
	}
	if value := d.Optional("commit_cost"); value.Present() {
		f.Limits.CommitTokens = d.Number(value, 0, costMax)
		f.Priced = true
	}
	if value := d.Optional("mib_cost"); value.Present() {
		f.Limits.TokensPerMiB = d.Number(value, 0, costMax)
		f.Priced = true
	}
}
