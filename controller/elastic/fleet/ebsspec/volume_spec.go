package ebsspec

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// VolumeSpec is the kind of EBS volume to create. Zero IOPS or Throughput leaves the type's default.
type VolumeSpec struct {
	Type       string
	IOPS       int32
	Throughput int32 // MiB/s
}

// volumeType holds the EBS limits of one type.
type volumeType struct {
	minGiB           int32
	minIOPS, maxIOPS int32
	baselineIOPS     int32 // included at any size; 0 if IOPS must be provisioned
	iopsPerGiB       int32
	hasThroughput    bool
}

// The SDK does not give the IOPS per GiB of gp3a and io2a, so they have those of gp3 and io2.
var volumeTypes = map[string]volumeType{
	"gp3":  {minGiB: 1, minIOPS: 3000, maxIOPS: 80000, baselineIOPS: 3000, iopsPerGiB: 500, hasThroughput: true},
	"gp3a": {minGiB: 1, minIOPS: 1000, maxIOPS: 80000, baselineIOPS: 3000, iopsPerGiB: 500, hasThroughput: true},
	"io1":  {minGiB: 4, minIOPS: 100, maxIOPS: 64000, iopsPerGiB: 50},
	"io2":  {minGiB: 4, minIOPS: 100, maxIOPS: 256000, iopsPerGiB: 500},
	"io2a": {minGiB: 4, minIOPS: 100, maxIOPS: 256000, iopsPerGiB: 500},
}

const (
	minThroughput, maxThroughput = 125, 2000
	iopsPerThroughput            = 4 // gp3 needs this many IOPS per MiB/s
)

// Validate refuses what CreateVolume would.
func (s VolumeSpec) Validate() error {
	t, known := volumeTypes[s.Type]
	switch {
	case !known:
		return fmt.Errorf("--ebs-type %q: must be gp3, gp3a, io1, io2 or io2a", s.Type)
	case s.IOPS == 0 && t.baselineIOPS == 0:
		return fmt.Errorf("--ebs-type %s requires --ebs-iops", s.Type)
	case s.IOPS != 0 && (s.IOPS < t.minIOPS || s.IOPS > t.maxIOPS):
		return fmt.Errorf("--ebs-iops %d: must be between %d and %d for %s", s.IOPS, t.minIOPS, t.maxIOPS, s.Type)
	case s.Throughput == 0:
		return nil
	case !s.HasThroughput():
		return errors.New("--ebs-throughput applies only to gp3 and gp3a; that of other types follows --ebs-iops")
	case s.Throughput < minThroughput || s.Throughput > maxThroughput:
		return fmt.Errorf("--ebs-throughput %d: must be between %d and %d MiB/s", s.Throughput, minThroughput, maxThroughput)
	case s.Throughput*iopsPerThroughput > cmp.Or(s.IOPS, t.baselineIOPS):
		return fmt.Errorf("--ebs-throughput %d requires --ebs-iops of at least %d",
			s.Throughput, s.Throughput*iopsPerThroughput)
	}
	return nil
}

// HasThroughput reports whether the type's throughput is provisioned. Otherwise it follows the IOPS.
func (s VolumeSpec) HasThroughput() bool { return volumeTypes[s.Type].hasThroughput }

// SizeGiB is the smallest valid volume for a WAL of walBytes, its index and the file system.
func (s VolumeSpec) SizeGiB(walBytes int64) int32 {
	t := volumeTypes[s.Type]
	// Add an eighth and 256 MiB, and round up to whole GiB.
	size := max(int32((walBytes+walBytes/8+256<<20+1<<30-1)>>30), t.minGiB)
	if s.IOPS > t.baselineIOPS {
		size = max(size, (s.IOPS+t.iopsPerGiB-1)/t.iopsPerGiB)
	}
	return size
}

// ForceDetachAfter is how long the holder of a volume gets to release it, for a --volumes-timeout. It is short, because
// a hung machine never does, and its partitions are offline meanwhile. It is fenced, so forcing loses no record.
func ForceDetachAfter(timeout time.Duration) time.Duration { return timeout / 36 }
