package server

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

// uploadSettings are the server settings for uploads and bandwidth.
type uploadSettings struct {
	optionalSteps

	bandwidth   cli.ByteSize // per second; 0 = unlimited
	concurrency int          // 0 = adaptive
	size        cli.ByteSize // 0 = the default
	scrub       scrubSettings
}

const (
	uploadConcurrencyMax = 64
	uploadSizeMin        = 1 << 20
	uploadSizeMax        = 1 << 30
	bandwidthMin         = 1 << 20
	// objectWALBandwidthMin lets all PUTs of an object WAL finish before the broker is fenced for a stalled WAL.
	objectWALBandwidthMin = 32 << 20
)

func (s *uploadSettings) flags(f *pflag.FlagSet) {
	f.IntVar(&s.concurrency, "upload-concurrency", 0, "maximum number of uploads in flight "+
		"(default: 4, and up to 16 while more of them raise the throughput)")
	f.Var(&s.size, "upload-size", "upload as soon as this many bytes are pending; at most an eighth of --wal-size "+
		"(default: 64MiB)")
	f.Var(&s.bandwidth, "bandwidth", "bytes per second shared, in priority order, by tail fetches, uploads, "+
		"catch-up reads and background work (default: unlimited)")
	s.scrub.flags(f)
}

// configure also validates the settings, whose limits depend on the node's WAL. They are not checked in validate, so
// that weir fsck, which uploads nothing, accepts any values.
func (s *uploadSettings) configure(_ *serverConfig, cfg *node.Config) error {
	least := cli.ByteSize(bandwidthMin)
	if cfg.ObjectWAL {
		least = objectWALBandwidthMin
	}
	if s.bandwidth != 0 && s.bandwidth < least {
		return fmt.Errorf("--bandwidth %s is too low; use at least %s (bytes per second), or 0 for unlimited",
			s.bandwidth, least)
	}
	if s.concurrency < 0 || s.concurrency > uploadConcurrencyMax {
		return fmt.Errorf("--upload-concurrency %d: must be between 1 and %d, or 0 to adapt to the store", s.concurrency,
			uploadConcurrencyMax)
	}
	if err := s.scrub.apply(cfg); err != nil {
		return err
	}
	cfg.Bandwidth, cfg.UploadConcurrency = int64(s.bandwidth), s.concurrency
	return s.applySize(cfg)
}

func (s *uploadSettings) applySize(cfg *node.Config) error {
	switch size := int64(s.size); {
	case size == 0:
	case size < uploadSizeMin || size > uploadSizeMax:
		return fmt.Errorf("--upload-size %s: must be between %s and %s", s.size, cli.ByteSize(uploadSizeMin),
			cli.ByteSize(uploadSizeMax))
	case size > cfg.WALCapacity/8:
		return fmt.Errorf("--upload-size %s needs a --wal-size of at least %s", s.size, 8*s.size)
	default:
		cfg.UploadBytes, cfg.ObjectBytes = size, max(cfg.ObjectBytes, size)
	}
	return nil
}
