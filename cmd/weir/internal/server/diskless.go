package server

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host/oshost"
)

// disklessSettings is the --diskless flag.
type disklessSettings struct {
	optionalSteps

	Diskless bool // the metadata is in the object store, and Data only caches it
}

func (s *disklessSettings) flags(f *pflag.FlagSet) {
	f.BoolVar(&s.Diskless, "diskless", false,
		"with --wal object: keep a standalone server's metadata in the object store too, so that --data may be lost")
}

func (s *disklessSettings) configure(_ *serverConfig, cfg *node.Config) error {
	cfg.Diskless = s.Diskless
	return nil
}

func (s *disklessSettings) validate(c *serverConfig) error {
	switch {
	case !s.Diskless:
		return nil
	case c.WAL != WALOfObjects:
		return errors.New("--diskless needs --wal object, because a WAL on a volume would be lost with --data")
	case c.ObjStore == "":
		return errors.New("--diskless needs --objstore-config, because the embedded store would be lost with --data")
	case c.ClusterListen != "":
		return errors.New("--diskless is for a standalone server; in a cluster, brokers with --wal object need no " +
			"durable disk, but controllers do")
	}
	return nil
}

// cachesJournal reports whether a data directory is that of a diskless server.
func cachesJournal(data string) bool {
	_, err := os.Stat(filepath.Join(data, "node", "diskless"))
	return err == nil
}

// checkDiskless runs fsck on the bucket of a diskless server. It can tell that the server is still running only if
// --data is that server's own directory, whose lock it then takes.
func checkDiskless(c *serverConfig, o fsck.Options) (*fsck.Report, error) {
	if c.ObjStore == "" {
		return nil, errors.New("--objstore-config: specify the object store of the diskless server")
	}
	if cachesJournal(c.Data) {
		_, lock, err := lockData(c.Data)
		if err != nil {
			return nil, err
		}
		defer func() { _ = lock.Close() }()
	}
	// This host opens no volume, so it needs no writable directory.
	h, err := oshost.New(oshost.Config{Data: c.Data, Log: slog.DiscardHandler})
	if err != nil {
		return nil, err
	}
	bucket, err := c.openBucket(h, &o)
	if err != nil {
		return nil, err
	}
	o.Diskless = true
	return fsck.Check(nil, nil, bucket, o), nil
}
