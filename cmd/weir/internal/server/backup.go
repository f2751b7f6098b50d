package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/broker/objects/backup"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/internal/units"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/filestore"
	"github.com/weirmq/weir/objectstore/storefile"
)

const (
	progressEvery  = 2 * time.Second
	releaseTimeout = 10 * time.Second
)

const backupHelp = `Copy a running server or cluster to TARGET, which is a directory, the URL of a bucket, or a
file like that of --objstore-config. weir restore --from TARGET starts a new cluster from it.

The backup has everything that was acknowledged before the command began, as of one moment:
records, whole transactions, group offsets, queues, users and ACLs. The command copies only the
objects that TARGET lacks, so repeat it after an interruption, and for each later backup. It
verifies each object that it copies. TARGET keeps the two newest backups.

The command connects to a broker as a user with Alter on the cluster, and reads the cluster's
object store itself. Name that store as for weir server, with --config, --objstore-config or --data.`

// backupResult is the JSON of weir backup.
type backupResult struct {
	Cluster     string    `json:"cluster"`
	Time        time.Time `json:"time"`
	Topics      int       `json:"topics"`
	Partitions  int       `json:"partitions"`
	Objects     int64     `json:"objects"`
	Bytes       int64     `json:"bytes"`
	CopiedBytes int64     `json:"copiedBytes"`
}

func backupCommand(clouds Clouds) *cobra.Command {
	c := serverConfig{clouds: clouds}
	var conn cli.ClientOptions
	var cfg backup.Config
	// The server's flags stay apart, because a client has some of the same names.
	serverFlags := pflag.NewFlagSet("server", pflag.ContinueOnError)
	c.flags(serverFlags)
	cmd := cli.WithJSON(&cobra.Command{
		Use:   "backup TARGET",
		Short: "Copy a running cluster to a directory or another bucket",
		Long:  backupHelp,
		Example: "  weir backup /mnt/backups/weir --data ./weir-data\n" +
			"  weir backup s3://backups/weir --objstore-config s3://weir-data -b broker1:9092",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := c.load(serverFlags); err != nil {
				return err
			}
			result, err := runBackup(cmd, &c, &conn, cfg, args[0])
			if err != nil {
				return err
			}
			return printBackup(cmd, result, args[0])
		},
	})
	for _, name := range []string{"config", "data", "objstore-config"} {
		cmd.Flags().AddFlag(serverFlags.Lookup(name))
	}
	cmd.Flags().BoolVar(&cfg.Reread, "reread", false,
		"also read the objects that earlier backups have stored in TARGET, and copy corrupt ones again")
	conn.Flags(cmd)
	return cmd
}

func runBackup(
	cmd *cobra.Command, c *serverConfig, conn *cli.ClientOptions, cfg backup.Config, target string,
) (none backup.Result, _ error) {
	ctx, stop := cli.Interrupted(cmd)
	defer stop()
	client, err := cli.Dial(ctx, conn, kgo.RequestTimeoutOverhead(manage.BackupStepTimeout+releaseTimeout))
	if err != nil {
		return none, err
	}
	defer client.Close()
	log := slog.NewTextHandler(cmd.ErrOrStderr(), nil)
	h, err := oshost.New(oshost.Config{Data: os.TempDir(), Node: machineName, Log: log})
	if err != nil {
		return none, err
	}
	cfg.Host = h
	cfg.Progress = &backup.Progress{}
	cfg.Ask = func(sc *host.Scope, r manage.Request) (manage.BackupStep, error) {
		return kafkaops.Manage[manage.BackupStep](sc, client, r)
	}
	cfg.Source, err = c.openStoreForReading(h)
	if err != nil {
		return none, err
	}
	cfg.Target, err = c.clouds.openBackups(h, target, true)
	if err != nil {
		return none, err
	}
	defer showProgress(cmd.ErrOrStderr(), cfg.Progress)()
	return cli.OnHost(h, func(sc *host.Scope) (backup.Result, error) { return takeBackup(ctx, sc, cfg) })
}

// takeBackup releases the hold also after an interruption, which ends ctx.
func takeBackup(ctx context.Context, sc *host.Scope, cfg backup.Config) (backup.Result, error) {
	b := backup.New(cfg)
	taking, interrupt := sc.Child(0)
	defer interrupt()
	defer context.AfterFunc(ctx, interrupt)()
	result, err := b.Take(taking)
	releasing, cancel := sc.Child(cfg.Host.Now().Add(releaseTimeout))
	defer cancel()
	releaseErr := b.Release(releasing)
	if err == nil && releaseErr != nil {
		cfg.Host.Log().Warn("the cluster keeps deleted objects for a while longer", "for", manage.BackupHoldTimeout,
			"error", releaseErr)
	}
	if err != nil && ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	if err != nil && cfg.Progress.CopiedBytes.Load() > 0 {
		err = fmt.Errorf("%w; earlier backups are unchanged, and the same command goes on from here", err)
	}
	return result, err
}

func printBackup(cmd *cobra.Command, r backup.Result, target string) error {
	if r.PruneErr != nil {
		cmd.PrintErrf("warning: older backups still take space: %v\n", r.PruneErr)
	}
	result := backupResult{
		Cluster: metadata.KafkaID(r.Cluster), Time: r.Time.UTC().Truncate(time.Second), Topics: r.Topics,
		Partitions: r.Partitions, Objects: r.Objects, Bytes: r.Bytes, CopiedBytes: r.CopiedBytes,
	}
	return cli.PrintResult(cmd, result, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, "backed up cluster %s as of %s: %s, %s\ncopied and verified %s; the backup has %s in %s\n"+
			"to restore it: weir restore --from %s --data NEW-DIRECTORY\n",
			result.Cluster, result.Time.Format(time.RFC3339), cli.Count(r.Topics, "topic", "topics"),
			cli.Count(r.Partitions, "partition", "partitions"), units.FormatSize(float64(r.CopiedBytes)),
			units.FormatSize(float64(r.Bytes)), cli.Count(r.Objects, "object", "objects"), cli.ShellQuote(target))
		return err
	})
}

// showProgress prints a line every few seconds, until the function that it returns is called.
func showProgress(w io.Writer, p *backup.Progress) (stop func()) {
	done := make(chan struct{})
	var printer sync.WaitGroup
	printer.Go(func() {
		for ticks := time.Tick(progressEvery); ; {
			select {
			case <-done:
				return
			case <-ticks:
				_, _ = fmt.Fprintln(w, describeProgress(p))
			}
		}
	})
	return func() {
		close(done)
		printer.Wait()
	}
}

func describeProgress(p *backup.Progress) string {
	if reason := p.Waiting.Load(); reason != nil {
		return "waiting: " + cli.Printable(*reason)
	}
	done, total := p.DoneBytes.Load(), p.Bytes.Load()
	if total == 0 {
		return "finding out what to copy"
	}
	return fmt.Sprintf("%d%%: %s of %s", 100*done/total, units.FormatSize(float64(done)), units.FormatSize(float64(total)))
}

// openStoreForReading opens the server's store without the probes of openStore, so that it needs no right to write.
func (c *serverConfig) openStoreForReading(h host.Host) (objectstore.Store, error) {
	if c.ObjStore != "" {
		file, err := c.clouds.ReadStore(h, c.ObjStore)
		if err != nil {
			return nil, err
		}
		return c.clouds.openFile(h, file, false)
	}
	store, err := c.clouds.openFile(h, directoryStore(filepath.Join(c.Data, "store")), false)
	if errors.Is(err, os.ErrNotExist) {
		err = fmt.Errorf("%s has no object store; name the server's store with its --config, --objstore-config or --data",
			c.Data)
	}
	return store, err
}

// openBackups opens the target of weir backup: a store's URL, a store's file, or else a directory.
func (c Clouds) openBackups(h host.Host, target string, write bool) (objectstore.Store, error) {
	info, err := os.Stat(target)
	isFile := err == nil && !info.IsDir() || err != nil && isYAMLName(target)
	if !storefile.IsURL(target) && !isFile {
		return c.openFile(h, directoryStore(target), write)
	}
	file, err := c.ReadStore(h, target)
	if err != nil {
		return nil, err
	}
	return c.openFile(h, file, write)
}

// isYAMLName keeps a mistyped file name from becoming a directory with a backup that is not where it was meant to be.
func isYAMLName(path string) bool {
	return filepath.Ext(path) == ".yaml" || filepath.Ext(path) == ".yml"
}

func directoryStore(dir string) *storefile.File {
	file := &storefile.File{}
	file.Type = objectstore.TypeFilesystem
	file.Filesystem.Directory = filepath.Clean(dir)
	return file
}

// openFile opens a store. Unless write is set, it creates nothing in a directory, which may be read-only or belong to
// the server's user.
func (c Clouds) openFile(h host.Host, file *storefile.File, write bool) (objectstore.Store, error) {
	return cli.OnHost(h, func(sc *host.Scope) (objectstore.Store, error) {
		if file.Type == objectstore.TypeFilesystem {
			dir, err := filepath.Abs(file.Filesystem.Directory)
			if err != nil {
				return nil, err
			}
			file.Filesystem.Directory = dir
		}
		if write || file.Type != objectstore.TypeFilesystem {
			return c.buildStore(sc, h, file)
		}
		dir := file.Filesystem.Directory
		if _, err := os.Stat(dir); err != nil {
			return nil, err
		}
		vol, err := openVolume(sc, dir)
		if err != nil {
			return nil, err
		}
		return objectstore.WithPrefix(filestore.NewReader(h, vol, "objects", dir), file.Prefix)
	})
}
