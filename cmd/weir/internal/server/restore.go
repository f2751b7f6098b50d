package server

import (
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/broker/objects/backup"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
)

const (
	confirmStoppedFlag = "confirm-stopped"
	fromFlag           = "from"
)

const restoreHelp = `Rebuild a cluster into an empty --data directory. Then run weir server on that directory,
standalone or as the first node of a cluster. The server's flags, variables and --config file
are accepted.

With --from, restore copies what weir backup has stored there into --objstore-config, or into
--data without that flag. It changes neither the backup nor the original cluster.

Without --from, restore takes over the cluster's own object store. After a clean stop everything
is restored. After a crash, restore recovers what reached the object store, lists the offsets
that may be missing, and never reuses them. It ends every unfinished transaction, and lists the
committed ones that may be partial. A cluster with a separate WAL store also needs its
--wal-objstore-config, and --adopt-store if that store has lost its marker and nothing else. A
cluster with zonal stores needs its --zonal-stores.

Before such a takeover, stop every node: a cluster that is seen to be running is not restored.
Unless the bucket proves a clean stop, confirm with --confirm-stopped that no node runs. The old
data directories are refused afterwards, so do this only if most controllers have lost theirs.`

// restoreOptions are the flags that only weir restore has.
type restoreOptions struct {
	clusterID string
	stopped   bool
	from      string
}

func restoreCommand(clouds Clouds) *cobra.Command {
	c := serverConfig{clouds: clouds}
	var o restoreOptions
	cmd := &cobra.Command{
		Use:   "restore",
		Short: "Rebuild a cluster from a backup, or from its own object store",
		Long:  restoreHelp,
		Example: "  weir restore --from /mnt/backups/weir --data ./new\n" +
			"  weir restore --data ./new --objstore-config store.yaml",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := c.load(cmd.Flags()); err != nil {
				return err
			}
			if err := c.zonal.refuseInheritedAbandon(cmd.Flags()); err != nil {
				return err
			}
			if o.stopped && !cmd.Flags().Changed(confirmStoppedFlag) {
				return fmt.Errorf("--%s counts only on the command line; remove it from the environment and the "+
					"configuration file", confirmStoppedFlag)
			}
			restored, err := runRestore(&c, o, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%snext: %s\n", restoreReport(restored, &c), nextCommand(&c, cmd.Flags()))
			return err
		},
	}
	c.flags(cmd.Flags())
	showOnlyFlags(cmd, "data", "objstore-config", walStoreFlag, previousWALStoreFlag, abandonWALStoreFlag, "config",
		"adopt-store", "adopt-empty-store", "node-id", "metadata-size", zonalFlag)
	c.zonal.restoreFlags(cmd.Flags())
	cmd.Flags().StringVar(&o.clusterID, "cluster-id", "", "the cluster to restore (default: the only one in the store)")
	cmd.Flags().BoolVar(&o.stopped, confirmStoppedFlag, false, "you have checked that no node of the cluster is running")
	cmd.Flags().StringVar(&o.from, fromFlag, "", "the `TARGET` of weir backup: a directory, a store's URL or its file")
	return cmd
}

// showOnlyFlags hides the other flags defined so far from the help. They still parse, so that a command accepts a
// server's configuration unchanged.
func showOnlyFlags(cmd *cobra.Command, names ...string) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) { f.Hidden = !slices.Contains(names, f.Name) })
}

// parseClusterID accepts an id as the ready line prints it or as object keys spell it.
func parseClusterID(s string) (uuid.UUID, error) {
	id, err := uuid.Parse(s)
	if err == nil || s == "" {
		return id, nil
	}
	if raw, err := base64.RawURLEncoding.DecodeString(s); err == nil && len(raw) == len(id) {
		return uuid.UUID(raw), nil
	}
	return id, fmt.Errorf("--cluster-id %q: expected the 22-character id from the server's ready line, or its UUID", s)
}

func runRestore(c *serverConfig, o restoreOptions, stderr io.Writer) (node.Restored, error) {
	cluster, err := parseClusterID(o.clusterID)
	if err != nil {
		return node.Restored{}, err
	}
	cfg, err := c.node()
	if err != nil {
		return node.Restored{}, err
	}
	cfg.RefuseRunning = true
	cfg.RequireStopped = !o.stopped
	cfg.AdoptEmptyStore = c.forming.adoptEmpty
	if err := c.refuseNetworkFS(); err != nil {
		return node.Restored{}, err
	}
	h, err := oshost.New(oshost.Config{Data: c.Data, Node: machineName, Log: slog.NewTextHandler(stderr, nil)})
	if err != nil {
		return node.Restored{}, err
	}
	if cfg.Store, err = c.openStore(h); err != nil {
		return node.Restored{}, err
	}
	cfg.MarkerInterval = c.markerInterval
	if o.from != "" {
		cfg.Backup, err = c.clouds.openBackups(h, o.from, false)
		if err != nil {
			return node.Restored{}, fmt.Errorf("--%s: %w", fromFlag, err)
		}
		cfg.BackupProgress = &backup.Progress{}
		defer showProgress(stderr, cfg.BackupProgress)()
	}
	if err := c.walStore.open(h, c, nil, &cfg); err != nil {
		return node.Restored{}, err
	}
	if err := c.zonal.open(h, c, nil, &cfg); err != nil {
		return node.Restored{}, err
	}
	return cli.OnHost(h, func(sc *host.Scope) (node.Restored, error) { return node.Restore(sc, h, cfg, cluster) })
}

func restoreReport(r node.Restored, c *serverConfig) string {
	lines := []string{
		fmt.Sprintf("restored cluster %s into %s: %s, %s", metadata.KafkaID(r.Cluster), c.Data,
			cli.Count(r.Topics, "topic", "topics"), cli.Count(r.Partitions, "partition", "partitions")),
	}
	isBackup := !r.BackupTime.IsZero()
	if isBackup {
		lines = append(lines, "source: the backup of "+r.BackupTime.Format(time.RFC3339))
	} else {
		lines = append(lines,
			fmt.Sprintf("source: %s and %s", r.Snapshot, cli.Count(r.Objects, "later object", "later objects")))
	}
	for _, w := range r.Warnings {
		lines = append(lines, "warning: "+w)
	}
	switch {
	case isBackup:
		lines = append(lines, "the original may have gone on, so each partition continues far above its last offset; "+
			"consumers skip that gap")
		r.Gaps = nil
	case r.Whole:
		lines = append(lines, "the cluster did not stop cleanly, but its object WAL is whole: records and offset "+
			"commits are restored; its last topic changes may be missing")
	case !r.Clean:
		lines = append(lines, "the cluster did not stop cleanly: its last records, offset commits and topic changes "+
			"may be missing")
	case len(r.Gaps)+len(r.Warnings) == 0:
		lines = append(lines, "the cluster stopped cleanly: everything is restored")
	}
	for _, g := range r.Gaps {
		lines = append(lines, fmt.Sprintf("  %s partition %d: records from offset %d may be missing; it continues at %d",
			g.Topic, g.Partition, g.From, g.To))
	}
	if t := r.Transactions; t.Committed+t.Aborted > 0 {
		lines = append(lines, fmt.Sprintf("unfinished transactions: %d committed, %d aborted", t.Committed, t.Aborted))
	}
	for _, p := range r.Transactions.Partial {
		lines = append(lines, "  "+describePartial(p))
	}
	return strings.Join(lines, "\n") + "\n"
}

func describePartial(p node.PartialTransactions) string {
	who := fmt.Sprintf("transactional id %q (producer %d)", p.TransactionalID, p.ProducerID)
	if p.TransactionalID == "" {
		who = fmt.Sprintf("producer %d, whose transactional id is lost", p.ProducerID)
	}
	when := ""
	if !p.Since.IsZero() {
		when = " since " + p.Since.Format(time.RFC3339)
	}
	where := strings.Join(p.Partitions, ", ")
	if where == "" {
		where = "any partition that they wrote to"
	} else if p.Elsewhere {
		where += " or others"
	}
	return fmt.Sprintf("%s: %s%s may be partial, lacking records or offsets in %s", who,
		cli.Count(p.Count, "committed transaction", "committed transactions"), when, where)
}
