package server

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/health"
)

// serverConfig holds the settings of a server. A flag overrides its environment variable, which overrides the
// configuration file, which overrides the default. The file and the variables use the flags' names: `upload-age`,
// `WEIR_UPLOAD_AGE`.
type serverConfig struct {
	Listen    string        // Kafka address
	Advertise string        // host:port given to clients; "" = Listen
	HTTP      string        // address of /readyz, /metrics, /debug/pprof; "" = none
	Data      string        // directory of all volumes
	Memory    cli.ByteSize  // the memory limit of the process
	WAL       string        // where the write-ahead log is stored: WALOnVolume or WALOfObjects
	WALSize   cli.ByteSize  // capacity of a WAL on a volume, fixed when the WAL is created
	MetaSize  cli.ByteSize  // capacity of a controller's metadata log
	WALLinger time.Duration // average time between an object WAL's PUTs, unless --wal-budget sets it
	UploadAge time.Duration // upload records this long after their append
	ObjStore  string        // URL, or file with the Thanos objstore YAML; "" = file system under Data

	AdoptStore bool // on the command line only, because it is meant for one start

	clusterSettings
	disklessSettings
	walCommit walCommitSettings
	prices    priceSettings
	uploads   uploadSettings
	walStore  walStoreSettings
	zonal     zonalSettings
	elastic   elasticSettings
	shared    sharedSettings
	listeners listenerSettings
	acls      aclSettings
	tracing   tracingSettings
	security  clusterSecuritySettings
	podZone   podZoneSettings
	zones     zoneSettings
	bootstrap bootstrapSettings

	FaultPlan   string // file with the faults to inject; "" = none
	AllowFaults bool   // on the command line only, so that it is never inherited from a file or a variable

	file        string // --config
	memoryGiven bool   // Memory was set explicitly; otherwise its default depends on the roles

	clouds Clouds
	waits  *health.Waits // set by a server, which waits for an unreachable store; nil in other commands

	markerInterval  time.Duration // set by openStore, because the store's file may be a pipe and is read once
	fencingFault    string        // set by checkFencing
	fencingStores   []CloudStore  // see cloudsFor
	unsafeDataStore bool          // fencingFault is about the data store
	storeIsDurable  bool          // set by openStore: --objstore-config names a bucket, or a directory that keeps data
	walInBucket     bool          // set as the stores open: object WALs go to a store that is not a directory
}

const (
	memoryMin   = 256 << 20
	walSizeMin  = 64 << 20
	walSizeMax  = 1 << 40
	metaSizeMin = 64 << 20
	metaSizeMax = 1 << 30

	WALOnVolume  = "volume"
	WALOfObjects = "object"
	LingerMax    = 10 * time.Second
)

func (c *serverConfig) flags(f *pflag.FlagSet) {
	c.Memory, c.WALSize, c.MetaSize = defaultMemory(os.DirFS("/")), 1<<30, 128<<20
	f.StringVar(&c.Listen, "listen", "127.0.0.1:9092", "listen address for Kafka clients")
	f.StringVar(&c.Advertise, "advertise", "", "host:port advertised to clients (default: the listen address)")
	f.StringVar(&c.HTTP, "http", "127.0.0.1:9644",
		`listen address for the console, /readyz, /livez, /metrics, /status, /usage and /debug/pprof; "" disables it`)
	f.StringVar(&c.Data, "data", "./weir-data", "directory for the WAL, the metadata and the embedded object store")
	f.Var(memoryFlag{&c.Memory, &c.memoryGiven}, "memory", "memory limit of the process; by default a quarter of the "+
		"machine (two thirds with --roles controller), or three quarters of the cgroup limit if that is less")
	f.StringVar(&c.WAL, "wal", "", "WAL storage: volume, or object, where each acknowledgement waits for a PUT "+
		"(default: object for a cluster's broker without --volumes, --volumes-ebs or --volumes-exec, otherwise volume)")
	f.Var(&c.WALSize, "wal-size", "size of the WAL on a volume; fixed at creation")
	f.Var(&c.MetaSize, "metadata-size", "size of the controller's metadata log; an existing log grows at the next start")
	c.walCommit.lingerFlag(f, &c.WALLinger)
	f.DurationVar(&c.UploadAge, "upload-age", 10*time.Second, "upload records this long after they are appended")
	f.StringVar(&c.ObjStore, "objstore-config", "",
		"object store: a URL such as s3://bucket/prefix (also gs://, az://, oss:// and file://), or a configuration FILE "+
			"in Thanos YAML (default: files under --data)")
	f.BoolVar(&c.AdoptStore, "adopt-store", false,
		"accept an object store that lacks this cluster's marker, giving up any records that it lacks; only as a flag")
	for _, s := range c.sections() {
		s.flags(f)
	}
	f.StringVar(&c.FaultPlan, "fault-plan", "", "FILE listing faults to inject, for testing; requires --allow-faults")
	f.BoolVar(&c.AllowFaults, "allow-faults", false, "enable --fault-plan; accepted only on the command line")
	f.StringVar(&c.file, "config", "", "YAML configuration FILE; keys are the flag names")
	cli.AcceptUnits(f)
}

// load takes the settings that no flag has set from the environment or the configuration file, and validates the
// result.
func (c *serverConfig) load(f *pflag.FlagSet) error {
	fromFile, err := c.readFile(f)
	if err != nil {
		return err
	}
	var bad error
	f.VisitAll(func(fl *pflag.Flag) {
		if fl.Changed || cli.FlagOnly[fl.Name] || bad != nil {
			return
		}
		name := cli.VariableName(fl.Name)
		if v, ok := os.LookupEnv(name); ok {
			if err := setFlag(fl, v); err != nil {
				bad = fmt.Errorf("%s=%q: %w", name, v, err)
			}
		} else if v, ok := fromFile[fl.Name]; ok {
			if err := setFlag(fl, v); err != nil {
				bad = fmt.Errorf("%s: %s: %q: %w", c.file, fl.Name, v, err)
			}
		}
	})
	if bad != nil {
		return bad
	}
	c.WAL = cmp.Or(c.WAL, c.defaultWAL())
	if c.controllerOnly() && !c.memoryGiven {
		c.Memory = defaultControllerMemory(os.DirFS("/"))
	}
	warnLiteralPaths(cli.StderrLog(), f)
	if err := c.refuseURLsAsDirectories(); err != nil {
		return err
	}
	if err := c.validate(); err != nil {
		return err
	}
	return cmp.Or(
		c.clouds.checkStoreFlag("objstore-config", c.ObjStore),
		c.clouds.checkStoreFlag(walStoreFlag, c.walStore.file),
		c.clouds.checkStoreFlag(previousWALStoreFlag, c.walStore.previous),
	)
}

// defaultWAL returns the kind of WAL without --wal. In a cluster, no other broker could read a WAL below --data, so
// its records would be lost with the machine.
func (c *serverConfig) defaultWAL() string {
	if c.ClusterListen == "" || c.controllerOnly() || c.hasVolumeProvider() {
		return WALOnVolume
	}
	return WALOfObjects
}

// hasVolumeProvider reports whether another broker can get at this node's WAL volume.
func (c *serverConfig) hasVolumeProvider() bool {
	return c.Volumes != "" || c.VolumesExec != "" || c.elastic.aws.useEBS
}

// setFlag sets a flag to a value from the environment or the file. It sets a list line by line, because pflag would
// read only the first line.
func setFlag(fl *pflag.Flag, value string) error {
	if strings.TrimSpace(value) == "" && !cli.MayBeEmpty(fl.Name) {
		return cli.ErrEmptySetting
	}
	if fl.Value.Type() != "stringSlice" || !strings.Contains(value, "\n") {
		return fl.Value.Set(value)
	}
	for line := range strings.Lines(value) {
		if err := fl.Value.Set(strings.TrimSpace(line)); err != nil {
			return err
		}
	}
	return nil
}

func (c *serverConfig) validate() error {
	if c.Advertise == "" {
		c.Advertise = c.Listen
	}
	for _, a := range []struct{ name, addr string }{{"listen", c.Listen}, {"advertise", c.Advertise}} {
		if _, err := splitAddr(a.addr); err != nil {
			return fmt.Errorf("--%s %q: %w", a.name, a.addr, err)
		}
	}
	if c.HTTP != "" {
		if _, err := splitAddr(c.HTTP); err != nil {
			return fmt.Errorf("--http %q: %w", c.HTTP, err)
		}
	}
	host, _, _ := net.SplitHostPort(c.Advertise)
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return fmt.Errorf("--advertise: clients cannot connect to %q; use a host or address they can reach", c.Advertise)
	}
	if err := c.checkFaults(); err != nil {
		return err
	}
	if err := c.eachSection(func(s configSection) error { return s.validate(c) }); err != nil {
		return err
	}
	switch {
	case c.Memory < memoryMin:
		return fmt.Errorf("--memory %s is too small; the minimum is %s", c.Memory, cli.ByteSize(memoryMin))
	case c.WALSize < walSizeMin || c.WALSize > walSizeMax:
		return fmt.Errorf("--wal-size %s: must be between %s and %s",
			c.WALSize, cli.ByteSize(walSizeMin), cli.ByteSize(walSizeMax))
	case c.MetaSize < metaSizeMin || c.MetaSize > metaSizeMax:
		return fmt.Errorf("--metadata-size %s: must be between %s and %s",
			c.MetaSize, cli.ByteSize(metaSizeMin), cli.ByteSize(metaSizeMax))
	case c.WAL != WALOnVolume && c.WAL != WALOfObjects:
		return fmt.Errorf("--wal %q: must be %s or %s", c.WAL, WALOnVolume, WALOfObjects)
	case c.WALLinger < time.Millisecond || c.WALLinger > LingerMax:
		return fmt.Errorf("--wal-linger %s: must be between 1ms and %s", c.WALLinger, LingerMax)
	case c.UploadAge < 10*time.Millisecond || c.UploadAge > 24*time.Hour:
		return fmt.Errorf("--upload-age %s: must be between 10ms and 24h", c.UploadAge)
	}
	return nil
}

// splitAddr checks that addr has the form host:port, and returns the port.
func splitAddr(addr string) (uint16, error) {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return 0, errors.New("expected host:port")
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return 0, fmt.Errorf("port %q is not a number below 65536", port)
	}
	return uint16(n), nil
}
