package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/filestore"
	"github.com/weirmq/weir/objectstore/s3store"
	"github.com/weirmq/weir/objectstore/storefile"
)

// openStore opens and checks the object store that --objstore-config names; nil means the embedded one.
func (c *serverConfig) openStore(h host.Host) (objectstore.Store, error) {
	if c.ObjStore == "" {
		return nil, nil
	}
	file, err := readStoreFile(h, c.ObjStore)
	if err != nil {
		return nil, err
	}
	if file.S3.IsDirectoryBucket() {
		return nil, fmt.Errorf("%s: an S3 Express directory bucket does not list keys in order, so it can hold only the "+
			"WAL (--%s); use a general purpose bucket for --objstore-config", c.ObjStore, walStoreFlag)
	}
	c.markerInterval = file.RewriteInterval()
	c.walInBucket = file.Type != objectstore.TypeFilesystem
	c.storeIsDurable = c.walInBucket || describeVolatile("", file.Filesystem.Directory) == ""
	c.listeners.encryptedAtRest = c.listeners.encryptedAtRest || file.S3.SSE.Type != ""
	go c.clouds.warnAboutBucket(h.Log(), file)
	return cli.OnHost(h, func(sc *host.Scope) (objectstore.Store, error) {
		store, err := c.cloudsFor(dataStore).buildStore(sc, h, file)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.ObjStore, file.WithSource(err))
		}
		store, err = checkStore(sc, h, store, c.WAL == WALOfObjects, c.waits)
		if err != nil {
			return nil, file.WithSource(err)
		}
		err = c.refuseUnsupported(file)
		if err != nil {
			return nil, err
		}
		return store, c.checkFencing(sc, h, store, dataStore)
	})
}

// warnAboutBucket logs costly, obsolete or unsupported settings of a GCS, Azure or OSS bucket. A start does not wait
// for it.
func (c Clouds) warnAboutBucket(log *slog.Logger, file *storefile.File) {
	if !isCloudStore(file) {
		return
	}
	store, err := c.openStore(file)
	if err != nil {
		return // an error that buildStore reports
	}
	defer func() { _ = store.Close() }() // nothing was written
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if warning := store.Warning(ctx); warning != "" {
		log.Warn(warning, "store", store.Name())
	}
	err = store.Unsupported(ctx)
	if err != nil {
		log.Error("the object store is not supported", "error", err)
	}
}

// refuseUnsupported keeps a new cluster out of a bucket that weir cannot use. Any other node must still reach its data.
func (c *serverConfig) refuseUnsupported(file *storefile.File) error {
	if !isCloudStore(file) || c.waits == nil || c.Diskless || !c.startsNewCluster() {
		return nil
	}
	store, err := c.clouds.openStore(file)
	if err != nil {
		return file.WithSource(err)
	}
	defer func() { _ = store.Close() }() // nothing was written
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return store.Unsupported(ctx)
}

// startsNewCluster reports whether the node neither joins a cluster nor has data of one.
func (c *serverConfig) startsNewCluster() bool {
	for _, volume := range []string{"node", "meta"} {
		if files, _ := os.ReadDir(filepath.Join(c.Data, volume)); len(files) > 0 {
			return false
		}
	}
	return c.Form || c.forming.selects(c) || len(c.Join) == 0
}

// readStoreFile reads an object store's URL or file, and resolves its directory.
func readStoreFile(h host.Host, path string) (*storefile.File, error) {
	if storefile.IsURL(path) {
		return storefile.ParseURL(path, os.Getenv)
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the object store config: %w", err)
	}
	file, err := storefile.Parse(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if file.Type == objectstore.TypeFilesystem {
		if file.Filesystem.Directory, err = expandConfigDir(file.Filesystem.Directory, path); err != nil {
			return nil, err
		}
		dir, legacy, err := storefile.Directory(file.Filesystem.Directory)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		if legacy {
			h.Log().Warn("using objects that an earlier release stored at another path; set directory to that path",
				"file", path, "configured", file.Filesystem.Directory, "path", dir)
		}
		file.Filesystem.Directory = dir
	}
	return file, nil
}

// buildStore returns the configured store under its prefix. It sends no request to a remote store.
func (c Clouds) buildStore(sc *host.Scope, h host.Host, file *storefile.File) (store objectstore.Store, err error) {
	switch file.Type {
	case objectstore.TypeS3:
		open := s3store.New
		if file.FromBucketURL() {
			open = s3store.NewForURL
		}
		store, err = open(file.S3)
	case objectstore.TypeFilesystem:
		store, err = openDirectory(sc, h, file.Filesystem.Directory)
	default:
		store, err = c.openStore(file)
	}
	if err != nil {
		return nil, fmt.Errorf("open the object store: %w", err)
	}
	return objectstore.WithPrefix(store, file.Prefix)
}

func openDirectory(sc *host.Scope, h host.Host, dir string) (objectstore.Store, error) {
	vol, err := openVolume(sc, dir)
	if err != nil {
		return nil, err
	}
	warnVolatile(h.Log(), "the object store", dir)
	return filestore.New(h, vol, "objects", dir)
}

func openVolume(sc *host.Scope, dir string) (host.Volume, error) {
	disk, err := oshost.New(oshost.Config{Data: filepath.Dir(dir), Node: "weir"})
	if err != nil {
		return nil, err
	}
	vol, err := disk.Disk().Volume(sc, filepath.Base(dir))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	return vol, nil
}

// checkStore probes the store. If the store has no conditional writes, checkStore wraps it so that each key is checked
// before it is written. That cannot fence an object WAL, so with objectWAL it returns an error instead.
func checkStore(
	sc *host.Scope, h host.Host, store objectstore.Store, objectWAL bool, waits *health.Waits,
) (objectstore.Store, error) {
	err := probeAloud(sc, h, store, time.Second, waits)
	if !errors.Is(err, objectstore.ErrUnconditional) {
		return store, err
	}
	if objectWAL {
		return nil, fmt.Errorf("%w; the object WAL needs conditional writes: use --wal volume or another store", err)
	}
	h.Log().Warn("object store has no conditional writes; weir checks each key before uploading, "+
		"which does not stop two copies of one data directory that run at the same time", "error", err)
	store = objectstore.WithCheckedWrites(store)
	return store, probeAloud(sc, h, store, time.Second, waits)
}
