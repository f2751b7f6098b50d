package server

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/fleet/ebsspec"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
)

// Clouds holds the constructors of the adapters that need a cloud's SDK. Package main passes them in, so that no other
// command package links those SDKs. The zero value is that of a nocloud build, which refuses whatever needs them.
type Clouds struct {
	// OpenStore returns a GCS, Azure or OSS store, without its prefix. It sends no request to the bucket.
	OpenStore func(*storefile.File) (CloudStore, error)
	// CheckStore checks the settings of such a store without opening it, and returns its TLS settings.
	CheckStore func(*storefile.File) (objectstore.TLSConfig, error)
	// OpenAWS loads the AWS configuration. With useMetadata it also identifies this instance.
	OpenAWS func(ctx context.Context, useMetadata bool) (AWS, error)
}

// CloudStore is a GCS, Azure or OSS bucket.
type CloudStore interface {
	objectstore.Store
	io.Closer
	// Warning describes a costly or obsolete setting of the bucket, or returns "".
	Warning(ctx context.Context) string
	// Unsupported returns an error if the bucket is known to be of a kind that weir cannot use.
	Unsupported(ctx context.Context) error
	// FencingFault says why the store has stopped enforcing conditional writes, or returns "". It sends no request.
	FencingFault() string
}

// AWS is what a server uses of AWS besides S3. All methods but Groups need the instance metadata.
type AWS interface {
	// Groups returns the fleet of the named Auto Scaling groups.
	Groups(pools []fleet.Named) fleet.Provider
	// EBS makes h keep each WAL on an EBS volume, which it mounts below dir. timeout is --volumes-timeout.
	EBS(h *oshost.Host, spec ebsspec.VolumeSpec, dir string, timeout time.Duration) (host.Volumes, error)
	// Instance describes the instance that this process runs on.
	Instance() (id, zone string, spot bool)
	// Bandwidth returns the bytes per second that the instance can sustain each way. It retries for a while.
	Bandwidth(ctx context.Context) (int64, error)
	// Notice returns the instance's pending termination notice, or nil.
	Notice(ctx context.Context) (*TerminationNotice, error)
	// AwaitNotice polls until there is a notice, or returns nil when ctx ends.
	AwaitNotice(ctx context.Context, log *slog.Logger) *TerminationNotice
}

// TerminationNotice announces the end of this instance.
type TerminationNotice struct {
	Reason   string
	Deadline time.Time // zero if unknown
}

// isCloudStore reports whether the store needs Clouds. S3 and directories do not.
func isCloudStore(file *storefile.File) bool {
	return file.Type != objectstore.TypeS3 && file.Type != objectstore.TypeFilesystem
}

// CheckStoreFile checks the settings of a GCS, Azure or OSS store without opening it, and returns its TLS settings.
// It accepts stores of other types.
func (c Clouds) CheckStoreFile(file *storefile.File) (objectstore.TLSConfig, error) {
	if !isCloudStore(file) {
		return objectstore.TLSConfig{}, nil
	}
	if c.CheckStore == nil {
		return objectstore.TLSConfig{}, storeNotLinked(file)
	}
	return c.CheckStore(file)
}

// openStore calls OpenStore, if the build has it.
func (c Clouds) openStore(file *storefile.File) (CloudStore, error) {
	if c.OpenStore == nil {
		return nil, storeNotLinked(file)
	}
	return c.OpenStore(file)
}

// refuseUnlinkedStore returns an error if the file that a flag names configures a store that the build lacks. Commands
// call it before they write anything. Any other problem of the file is reported when the store is opened.
func (c Clouds) refuseUnlinkedStore(flag, path string) error {
	if c.OpenStore != nil {
		return nil
	}
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil // a pipe can be read only once, so leave the check to openStore
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	if file, err := storefile.Parse(raw); err == nil && isCloudStore(file) {
		return fmt.Errorf("--%s %s: %w", flag, path, storeNotLinked(file))
	}
	return nil
}

func storeNotLinked(file *storefile.File) error { return notLinked("store type " + string(file.Type)) }

// notLinked is the error for a feature that a nocloud build leaves out.
func notLinked(feature string) error {
	return fmt.Errorf("%s is not in this binary, which was built with -tags nocloud; "+
		"rebuild without the tag: go build ./cmd/weir", feature)
}
