package server

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/zonalfile"
	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
	"github.com/weirmq/weir/wal/zonal"
)

// zonalReadEvery is how often a server reads the file of --zonal-stores. It opens the path each time and compares the
// content, so it also notices the symbolic link that Kubernetes swaps.
const zonalReadEvery = time.Second

// zonalSource turns the file of --zonal-stores into the configuration that the node asks for. Any task may call config.
// The rest belongs to the task that calls load, and then to the one that runs watch.
type zonalSource struct {
	h     host.Host
	path  string
	rack  string
	build func(*host.Scope, zonalEntry) (objectstore.Store, error)
	probe zonalProbe

	// stores has every store that was ever listed, by name. The node keeps the first Store that it has seen under a
	// name, so new settings must go into that one.
	stores  map[string]*zonalStore
	clients []*zonalClient // kept, so that a refused file does not open its stores again at each poll
	listed  []*zonalStore
	inForce zonalReading
	last    zonalReading // at the previous poll
	refusal string       // why last is not in force
	current atomic.Pointer[node.ZonalConfig]
}

// zonalReading is the content of the file, and of the stores' own files, at one moment.
type zonalReading struct {
	entries []zonalEntry
	limits  zonal.Limits
	err     error
}

type zonalEntry struct {
	zone string
	file *storefile.File
}

func (r zonalReading) equal(other zonalReading) bool {
	same := func(a, b zonalEntry) bool { return a.zone == b.zone && sameStoreSettings(a.file, b.file) }
	return r.limits == other.limits && fmt.Sprint(r.err) == fmt.Sprint(other.err) &&
		slices.EqualFunc(r.entries, other.entries, same)
}

// sameStoreSettings compares the directories too, because one text names different ones in different places.
func sameStoreSettings(a, b *storefile.File) bool {
	return bytes.Equal(a.YAML(), b.YAML()) && a.Filesystem.Directory == b.Filesystem.Directory
}

// config is node.Config.Zonal.
func (z *zonalSource) config() node.ZonalConfig { return *z.current.Load() }

// load reads the file for the first time.
func (z *zonalSource) load() error {
	z.stores = map[string]*zonalStore{}
	z.last = z.read()
	_, err := cli.OnHost(z.h, func(sc *host.Scope) (struct{}, error) { return struct{}{}, z.adopt(sc, z.last) })
	return err
}

func (z *zonalSource) read() zonalReading {
	list, err := zonalfile.Read(z.path)
	if err != nil {
		return zonalReading{err: err}
	}
	reading := zonalReading{limits: list.Limits}
	free := !list.Priced
	for _, store := range list.Stores {
		file, err := readStoreFile(z.h, store.Source)
		if err != nil {
			return zonalReading{err: fmt.Errorf("the store of zone %q: %w", store.Zone, err)}
		}
		free = free && file.Type == objectstore.TypeFilesystem
		reading.entries = append(reading.entries, zonalEntry{store.Zone, file})
	}
	if free { // directories charge nothing, so their commits should not wait for the bucket's request budget
		reading.limits.CommitTokens = 0
		reading.limits.TokensPerMiB = 0
	}
	return reading
}

// watch follows the file until sc ends.
func (z *zonalSource) watch(sc *host.Scope) {
	info, err := os.Stat(z.path)
	pipe := err == nil && !info.Mode().IsRegular() // it can be read only once
	for z.h.Sleep(sc, zonalReadEvery) == nil {
		if !pipe {
			z.poll(sc)
		}
		z.checkStores()
	}
}

// poll takes a change only when it has read the same twice in a row, because the first part of a file that is being
// written may be a valid, shorter list.
func (z *zonalSource) poll(sc *host.Scope) {
	reading := z.read()
	settled := reading.equal(z.last)
	z.last = reading
	if !settled {
		return
	}
	refusal := ""
	if !reading.equal(z.inForce) {
		if err := z.adopt(sc, reading); err != nil {
			refusal = strings.ReplaceAll(err.Error(), "\n", "; ")
		}
	}
	if refusal != "" && refusal != z.refusal {
		z.h.Log().Error("the zonal stores' file is wrong; keeping the previous stores", "error", refusal)
	}
	z.refusal = refusal
}

// checkStores tests the stores that have not passed yet, and publishes what keeps the file from being in force.
func (z *zonalSource) checkStores() {
	var problems []string
	if z.refusal != "" {
		problems = append(problems, z.refusal)
	}
	for _, store := range z.listed {
		store.check()
		if err := store.changeError(); err != nil {
			problems = append(problems, fmt.Sprintf("the new settings of %s do not work: %v", store.Name(), err))
		}
	}
	cfg := z.config()
	cfg.Problem = strings.Join(problems, "; ")
	z.current.Store(&cfg)
}

// adopt puts a reading in force, or returns an error and changes nothing.
func (z *zonalSource) adopt(sc *host.Scope, reading zonalReading) error {
	if reading.err != nil {
		return reading.err
	}
	cfg := node.ZonalConfig{Limits: reading.limits}
	var listed []*zonalStore
	var clients []*zonalClient
	for _, entry := range reading.entries {
		client, err := z.clientOf(sc, entry)
		if err != nil {
			return fmt.Errorf("the store of zone %q: %w", entry.zone, entry.file.WithSource(err))
		}
		if z.stores[client.name] == nil {
			z.stores[client.name] = &zonalStore{h: z.h, probe: z.probe, name: client.name, latest: client}
		}
		clients = append(clients, client)
		listed = append(listed, z.stores[client.name])
		cfg.Stores = append(cfg.Stores, node.ZonalStore{
			Zone: entry.zone, Store: z.stores[client.name], Site: entry.file.Site(),
		})
	}
	if err := cfg.Validate(); err != nil {
		return err
	}
	if before := z.current.Load(); before != nil {
		if err := bucket.CheckZonalEdit(before.Stores, cfg.Stores); err != nil {
			return err
		}
	}
	for i, store := range listed {
		store.use(clients[i])
		store.check()
	}
	z.listed = listed
	z.inForce = reading
	z.current.Store(&cfg)
	z.announce(reading)
	return nil
}

// clientOf returns the client for an entry's settings. It makes a new one only for settings that it has not seen.
func (z *zonalSource) clientOf(sc *host.Scope, entry zonalEntry) (*zonalClient, error) {
	for _, client := range z.clients {
		if sameStoreSettings(client.file, entry.file) {
			return client, nil
		}
	}
	client := &zonalClient{file: entry.file}
	client.open = func(sc *host.Scope) (objectstore.Store, error) { return z.build(sc, entry) }
	store, err := client.open(sc)
	switch {
	case err == nil:
		client.store = store
		client.name = store.Name()
	case entry.file.Type == objectstore.TypeFilesystem:
		// Only a directory is touched when it is opened, so only here does an error mean that the store is down.
		client.name = directoryStoreName(entry.file)
	default:
		return nil, err
	}
	z.clients = append(z.clients, client)
	return client, nil
}

// directoryStoreName is the name that a FILESYSTEM store has once it is open.
func directoryStoreName(file *storefile.File) string {
	name := "file store " + file.Filesystem.Directory
	if prefix := strings.Trim(file.Prefix, "/"); prefix != "" {
		name += " under " + prefix
	}
	return name
}

func (z *zonalSource) announce(reading zonalReading) {
	var zones []string
	for _, entry := range reading.entries {
		zones = append(zones, entry.zone)
	}
	z.h.Log().Info("read the zonal stores", "file", z.path, "zones", zones)
	if len(zones) > 0 && z.rack != "" && !slices.Contains(zones, z.rack) {
		z.h.Log().Warn("no zonal store is in this node's zone; if one should be, spell its zone as in --rack, and give "+
			"it a new prefix too, because the store's marker keeps the old spelling",
			"rack", z.rack, "zones", zones)
	}
}
