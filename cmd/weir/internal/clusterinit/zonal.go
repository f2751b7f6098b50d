package clusterinit

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirmq/weir/internal/config/yamlfile"
	"github.com/weirmq/weir/internal/zone"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
)

// ZonalFile is the list of zonal stores in a node's directory.
const ZonalFile = "zonal.yaml"

const (
	zonalStoreFiles = "zonal-store-*.yaml"

	zonalHeader = `# Fast single-zone stores for the small objects of the WAL: none, two or three, each in its own zone.
# A running node follows edits. Keep this file the same on every node, and in ` + CADir + `/ for weir init --add.
# That also copies the store files beside it, if they are named ` + zonalStoreFiles + `.
`
	zonalExample = `# For example:
# stores:
#   - {zone: us-west-2a, url: "s3://weir--usw2-az1--x-s3/wal"}
#   - {zone: us-west-2b, url: "s3://weir--usw2-az3--x-s3/wal"}
stores: []
`
)

func zonalStoreFile(index int) string { return fmt.Sprintf("zonal-store-%d.yaml", index+1) }

// copiedFiles returns the names of the files that every node has a copy of.
func (c *cluster) copiedFiles() []string {
	names := slices.Clone(sharedFiles)
	if c.Prices == pricesFile {
		names = append(names, pricesFile)
	}
	if c.Zonal {
		names = append(names, ZonalFile)
	}
	for _, name := range slices.Sorted(maps.Keys(c.files)) {
		if matches, _ := path.Match(zonalStoreFiles, name); matches { // the pattern is valid
			names = append(names, name)
		}
	}
	return names
}

// readZonalStoreFiles reads the store files that are in dir now, because stores are added and removed after weir init.
func (c *cluster) readZonalStoreFiles(dir string) error {
	names, err := fs.Glob(os.DirFS(dir), zonalStoreFiles)
	if err != nil {
		return err
	}
	for _, name := range names {
		if c.files[name], err = os.ReadFile(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// chooseZonalStores writes the list. Object WALs in several zones get it even if it is empty, so that adding stores
// later needs no restart.
func (c *cluster) chooseZonalStores(o Options) error {
	switch count := len(o.ZonalStores); {
	case count == 0:
		elsewhere := func(n Node) bool { return n.Zone != c.nodes[0].Zone }
		c.Zonal = c.WAL == WALObject && slices.ContainsFunc(c.nodes, elsewhere)
		c.files[ZonalFile] = []byte(zonalHeader + zonalExample)
		return nil
	case c.WAL != WALObject:
		return errors.New("--zonal-store applies only with --wal object; set that too, or remove it")
	case count < 2 || count > 3:
		return fmt.Errorf("--zonal-store: found %d; give two or three, each in its own zone", count)
	}
	data, err := storefile.Parse(c.files[storeFile])
	if err != nil {
		return err
	}
	var earlier []*storefile.File
	var text strings.Builder
	text.WriteString(zonalHeader + "stores:\n")
	for i, argument := range o.ZonalStores {
		file, err := c.addZonalStore(o, argument)
		if err == nil {
			err = checkApart(file, data, earlier)
		}
		if err != nil {
			return fmt.Errorf("--zonal-store number %d: %w", i+1, err) // the argument may hold a secret
		}
		earlier = append(earlier, file)
		fmt.Fprintf(&text, "  - {zone: %q, config: %s}\n", c.ZonalZones[i], zonalStoreFile(i))
	}
	c.Zonal = true
	c.files[ZonalFile] = []byte(text.String())
	return nil
}

// checkApart refuses a zonal store that is the data store, or that would be lost together with an earlier one.
func checkApart(file, data *storefile.File, earlier []*storefile.File) error {
	same := func(other *storefile.File) bool { return placeOf(other) == placeOf(file) }
	if same(data) || slices.ContainsFunc(earlier, same) {
		return errors.New("that is the cluster's object store or an earlier zonal store; give each zone its own")
	}
	site := file.Site()
	for i, other := range earlier {
		if site != "" && site == other.Site() {
			return fmt.Errorf("it and number %d are both in %s, whose loss would take both copies; replace one of them "+
				"with a store in another zone", i+1, site)
		}
	}
	return nil
}

// addZonalStore reads ZONE=URL or ZONE=FILE, and returns the settings of the store.
func (c *cluster) addZonalStore(o Options, argument string) (*storefile.File, error) {
	name, source, _ := strings.Cut(argument, "=")
	switch {
	case source == "" || strings.ContainsAny(name, ":/"):
		return nil, errors.New("expected ZONE=URL or ZONE=FILE, such as us-west-2a=s3://weir--usw2-az1--x-s3/wal")
	case slices.ContainsFunc(c.ZonalZones, func(other string) bool { return strings.EqualFold(other, name) }):
		return nil, fmt.Errorf("a second store in zone %s, whose loss would take both copies; give one for each zone", name)
	}
	if err := zone.CheckName(name); err != nil {
		return nil, err
	}
	settings, err := readZonalStore(source)
	if err != nil {
		return nil, err
	}
	file, err := c.checkZonalStore(o, settings)
	if err != nil {
		return nil, err
	}
	c.files[zonalStoreFile(len(c.ZonalZones))] = settings
	c.ZonalZones = append(c.ZonalZones, name)
	return file, nil
}

func readZonalStore(source string) ([]byte, error) {
	if !storefile.IsURL(source) {
		return yamlfile.ReadFile(source)
	}
	file, err := storefile.ParseURL(source, os.Getenv)
	if err != nil {
		return nil, err
	}
	return file.YAML(), nil
}

// checkZonalStore refuses a store that some node could not use. It sends no request.
func (c *cluster) checkZonalStore(o Options, settings []byte) (*storefile.File, error) {
	if len(settings) > yamlfile.BytesMax {
		return nil, errors.New("the file is too large for an object store configuration")
	}
	file, err := storefile.Parse(settings)
	if err != nil {
		return nil, err
	}
	return file, c.checkReach(o, file)
}

// placeOf returns a text that is equal for settings which plainly name one store. The nodes find the other cases, by
// the stores' markers.
func placeOf(file *storefile.File) string {
	switch file.Type {
	case objectstore.TypeS3:
		return path.Join(file.S3.Endpoint, file.S3.Bucket, file.Prefix)
	case objectstore.TypeFilesystem:
		return path.Join(file.Filesystem.Directory, file.Prefix)
	default:
		return string(file.YAML())
	}
}

func (c *cluster) zonalSetting() string {
	if !c.Zonal {
		return ""
	}
	return "zonal-stores: " + ConfigDir + "/" + ZonalFile + "\n"
}

func (c *cluster) zonalWarnings() (list []string) {
	for _, name := range c.ZonalZones {
		if !slices.ContainsFunc(c.nodes, func(n Node) bool { return n.Zone == name }) {
			list = append(list, fmt.Sprintf("zone %s has a zonal store but no node; a broker prefers the store whose zone "+
				"is spelled like its own", name))
		}
	}
	return list
}
