package workload

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/simnode"
)

// The setting restore_at_ns copies the bucket during the run, just before the final stop and after it. The first two
// copies stand for a crash, and may lose a manifest, data objects or, if every zonal store has its marker, their
// newest snapshot. A second world restores each under faults, into a standalone server or a cluster. A cluster's bucket
// is copied once more if an upload leaves it with only a part of a committed transaction, because another broker has
// not uploaded the rest.
//
// A record may be missing only if a client allowed its removal, or if the restore reported its offset and could not
// have taken it from the bucket (see isRestorable). Consumers must reach the end before anyone writes, and whole object
// WALs must leave no gap. Every transaction must have ended, and be whole, invisible or listed. Topics, settings,
// queues, group offsets, producer ids and epochs are checked too. After a clean stop, every feature repeats its
// read-back.

// The names in Result.Work of what the restore drill does.
const (
	WorkCrashRestores   = "restores after a crash"
	WorkCleanRestores   = "restores after a clean stop"
	WorkClusterRestores = "restores into a cluster"
	WorkWholeRestores   = "restores of whole object WALs"
	WorkPartialTxns     = "partial transactions listed by a restore"
	WorkRestoredRecords = "restored records verified"
	WorkRestoredOffsets = "restored group offsets verified"
	workLossyRestores   = "restores without a data object"
)

const (
	oracleRestore  = "online:Restore"
	faultyRestores = 3 // attempts under faults and kills, before one without
	bothRoles      = rpc.RoleBroker | rpc.RoleController
)

// restoredClusters are the roles of the nodes that a bucket may be restored into. The first node is the restored one,
// and the others join it with empty disks.
var restoredClusters = [][]rpc.Roles{
	{bothRoles, rpc.RoleBroker},
	{rpc.RoleController, rpc.RoleBroker, rpc.RoleBroker},
	{bothRoles, bothRoles, bothRoles},
}

// restoreDrill restores a backup in a world of its own, and sends the run's clients there.
type restoreDrill struct {
	*bucketCopy
	c     *Crowd
	seed  uint64
	roles []rpc.Roles // by node; nil for a standalone server
	last  lastWrites

	original *sim.World
	snapshot *metadata.State
	topics   catalog // that must be restored
	stored   contents
	delayed  map[check.Value]bool // the queue messages in the restored topics that may hold delayed ones
	report   node.Restored
	server   *node.Node // the last node that started
	// uploadsOnly keeps the nodes from merging and deleting objects, and from storing snapshots of their uploads.
	uploadsOnly bool
}

func newRestoreDrill(c *Crowd, b *bucketCopy, last lastWrites, rng *rand.Rand) *restoreDrill {
	d := &restoreDrill{bucketCopy: b, c: c, last: last, original: c.w, delayed: map[check.Value]bool{}}
	d.seed = rng.Uint64() // the run's seed would repeat its UUIDs
	if rng.IntN(3) == 0 {
		d.roles = pick(rng, restoredClusters...)
	}
	return d
}

// run restores the backup, and checks what the restored nodes serve and what they leave when they stop.
func (d *restoreDrill) run() (err error) {
	d.snapshot = newestSnapshot(d.objects)
	if d.isBackup() {
		d.snapshot = newestBackup(d.objects)
	}
	if d.snapshot == nil && !d.isComplete() {
		return nil // the store had been unavailable since the first start
	} else if d.snapshot == nil {
		return blame(oracleRestore, "the bucket has no intact snapshot")
	}
	d.topics, d.stored = catalogOf(d.snapshot), d.scan(d.snapshot, d.c.topicID)
	if d.stopped {
		d.topics = d.last.topics
	}
	leave := d.enter()
	defer func() { err = cmp.Or(err, leave()) }()
	for _, step := range []func() error{d.restore, d.start, d.checkService, d.audit, d.checkKeys, d.crashAgain} {
		if err := step(); err != nil {
			return err
		}
	}
	switch {
	case d.isBackup():
		d.c.exercised.Add(WorkBackupRestores, 1)
	case d.stopped:
		d.c.exercised.Add(WorkCleanRestores, 1)
	default:
		d.c.exercised.Add(WorkCrashRestores, 1)
	}
	if d.lost != nil {
		d.c.exercised.Add(workLossyRestores, 1)
	}
	if d.roles != nil {
		d.c.exercised.Add(WorkClusterRestores, 1)
	}
	return nil
}

// enter moves the clients to a new world that has only the backup, and whose clocks continue from its time.
func (d *restoreDrill) enter() (leave func() error) {
	const often, rarely = 30_000, 5_000
	w := sim.New(sim.Config{Seed: d.seed, Limit: d.at.Add(time.Hour), Faults: sim.Faults{
		StoreThrottle: often, StoreError: often, StoreAppliedError: often, StoreOwnExists: often, PartialList: often,
		BodyFlipped: often, StoreTruncated: often, DeleteLost: often, WriteError: rarely, SyncError: rarely,
		DirError: rarely, Crash: rarely, TornSector: sim.Always / 2, LostWrites: sim.Always / 2,
	}})
	_ = w.RunUntil(d.at) // nothing runs yet
	for _, key := range slices.Sorted(maps.Keys(d.objects)) {
		if !d.isBackup() { // the restore fills the bucket from the backup's target
			w.PutObject(key, d.objects[key])
		}
	}
	c := d.c
	lead, hooks, told := c.lead, CrowdHooks{c.acked, c.state, c.ending, c.metadata}, c.told
	var brokers []string
	for i, roles := range d.roles {
		if roles&rpc.RoleBroker != 0 {
			brokers = append(brokers, restoredMachine(i)+":9092")
		}
	}
	ignore := func(*check.Op) {}
	c.Enter(w, brokers, c.hints, CrowdHooks{
		Acked: ignore, State: func() string { return "" }, Ending: func(string) bool { return false },
	})
	c.told = ignore
	zonal := c.zonal
	c.zonal = d.zonal.In(w)
	return func() error {
		c.Enter(d.original, lead, c.hints, hooks)
		c.told = told
		c.zonal = zonal
		d.original.Mark("restore", w.Hash(), w.Events()) // so that the double run covers the drill
		return w.Close()
	}
}

func restoredMachine(i int) string {
	if i == 0 {
		return nodeMachine
	}
	return fmt.Sprint(nodeMachine, i+1)
}

// config is that of the i-th node.
func (d *restoreDrill) config(i int, h host.Host) node.Config {
	cfg := (&run{Crowd: Crowd{w: d.c.w, settings: &Settings{Node: d.c.settings.Node}}}).configAt(h, nodeAddr)
	cfg = d.c.WithStores(h, cfg)
	if !d.stopped && d.topics.limitsRetention() {
		// The snapshot may have a limit that was lifted later. Enforcing it would hide what the restore has lost.
		cfg.Collect.Every = time.Hour
	}
	if d.uploadsOnly {
		cfg.UploadAge = 2 * crashAgainPause
		cfg.Collect.Every = time.Hour
		cfg.Merge.Interval = time.Hour
	}
	if d.roles != nil {
		name := restoredMachine(i)
		cfg.NodeID, cfg.Roles, cfg.Listen, cfg.ClusterListen = int32(i+1), d.roles[i], name+":9092", name+":7070"
		cfg.Join = []string{nodeMachine + ":7070"}
	}
	if !d.stopped { // the run's own Crowd would add this start to its history
		return (&Crowd{settings: d.c.settings}).Secure(cfg)
	}
	return d.c.Secure(cfg)
}

func (d *restoreDrill) restore() error {
	w, m := d.c.w, d.c.w.Machine(nodeMachine)
	defer w.Calm()
	if err := d.checkRefusal(m); err != nil {
		return err
	}
	for attempt := 0; ; attempt++ {
		if attempt == faultyRestores {
			w.Calm()
		}
		err := w.Do(m, func(h host.Host, sc *host.Scope) (err error) {
			cfg := d.config(0, h)
			if d.isBackup() {
				cfg.Backup = &backupTarget{h: h, rng: stream(d.seed, "backup", int32(attempt)), objects: d.objects}
			}
			d.report, err = node.Restore(sc, h, cfg, uuid.UUID{})
			return err
		})
		m.Kill()
		switch {
		case err == nil:
			return d.checkReport()
		case errors.Is(err, node.ErrNotEmpty): // the last attempt died before it could report
			m.Wipe(metaVolume)
		case attempt >= faultyRestores:
			return blame(oracleRestore, "%w", err)
		}
	}
}

// checkRefusal tries a restore without the operator's word that the cluster has stopped. If the backup was taken while
// a broker ran, that broker may be running still, cut off from its bucket.
func (d *restoreDrill) checkRefusal(m *sim.Machine) error {
	hasStopRecord := func(key string, _ []byte) bool { return strings.Contains(key, "/snapshots/stop") }
	isLive := func(x metadata.Broker) bool { return x.Live }
	if d.stopped || !slices.ContainsFunc(d.snapshot.Brokers(), isLive) || len(matchingKeys(d.objects, hasStopRecord)) > 0 {
		return nil
	}
	defer m.Kill()
	err := d.c.w.Do(m, func(h host.Host, sc *host.Scope) error {
		cfg := d.config(0, h)
		cfg.RequireStopped = true
		_, err := node.Restore(sc, h, cfg, uuid.UUID{})
		return err
	})
	if err == nil {
		return blame(oracleRestore, "a restore took the bucket of a cluster that may be running")
	}
	return nil
}

func (d *restoreDrill) checkReport() error {
	if d.stopped && (!d.report.Clean || len(d.report.Gaps) > 0) {
		return blame(oracleRestore, "a clean stop was restored with %+v", d.report)
	}
	if d.stopped && len(d.report.Transactions.Partial) > 0 {
		return blame(oracleRestore, "a clean stop was restored with %+v", d.report)
	}
	if !d.isComplete() && d.hasWholeWALs(d.snapshot) {
		if len(d.report.Gaps) > 0 {
			return blame(oracleRestore, "the object WALs are whole, but were restored with %+v", d.report)
		}
		d.c.exercised.Add(WorkWholeRestores, 1)
	}
	if report := d.fsckStandalone(fsck.Options{Crashed: true, Batch: d.noteDelayed}); !report.OK() {
		return blame(oracleRestore, "fsck before the first start: %w", report.Err())
	}
	return nil
}

// start starts all nodes at once, so that any broker may get the partitions.
func (d *restoreDrill) start() error {
	w, starting := d.c.w, max(1, len(d.roles))
	for i := range starting {
		NoteBoot(d.c, w.Machine(restoredMachine(i)))
		simnode.Program{
			Config: func(h host.Host) node.Config { return d.config(i, h) },
			OnServing: func(_ host.Host, _ *host.Scope, n *node.Node) {
				d.server = n
				starting--
			},
			OnFailure: func(err error) { d.c.fail(oracleRestore, "node %d exited: %w", i+1, err) },
		}.Launch(w.Machine(restoredMachine(i)))
	}
	until := w.Now() + settleTime
	return w.Run(func() bool {
		if w.Now() > until {
			d.c.fail(oracleRestore, "%d nodes do not start\n%s", starting, w.Tasks())
		}
		return starting == 0
	})
}

// audit lets the nodes upload, merge and delete for a while, and has fsck read what they leave. A standalone server is
// stopped first. A cluster is not, because its last node would wait long for a quorum.
func (d *restoreDrill) audit() error {
	w := d.c.w
	if err := w.RunUntil(w.Now().Add(d.c.settings.Node.CollectEvery)); err != nil {
		return err
	}
	look := d.fsckCluster
	if d.roles == nil {
		stop := func(_ host.Host, sc *host.Scope) error { return d.server.Stop(sc) }
		if err := w.Do(w.Machine(nodeMachine), stop); err != nil {
			return blame(oracleRestore, "the server does not stop: %w", err)
		}
		look = d.fsckStandalone
	}
	if report := look(fsck.Options{Stopped: d.roles == nil, Crashed: d.roles != nil}); !report.OK() {
		return blame(oracleRestore, "fsck at the end: %w", report.Err())
	}
	return nil
}

func (d *restoreDrill) disk(i int, volume string) fsck.Image {
	return diskImage{d.c.w.Machine(restoredMachine(i)).Volume(volume)}
}

func (d *restoreDrill) fsckStandalone(o fsck.Options) *fsck.Report {
	o.Node, o.WALBuckets = d.disk(0, nodeVolume), d.c.WALBuckets()
	o.ZonalBuckets = d.c.ZonalBuckets()
	return fsck.Check(d.disk(0, metaVolume), d.disk(0, walVolume), bucketImage{d.c.w}, o)
}

func (d *restoreDrill) fsckCluster(o fsck.Options) *fsck.Report {
	w := d.c.w
	x := fsck.Cluster{Volume: func(id uuid.UUID) fsck.Image { return diskImage{w.Shared(sim.Shared + id.String())} }}
	for i := range d.roles {
		x.Nodes = append(x.Nodes,
			fsck.Node{Name: restoredMachine(i), Meta: d.disk(i, metaVolume), Node: d.disk(i, nodeVolume)})
	}
	o.WALBuckets = d.c.WALBuckets()
	o.ZonalBuckets = d.c.ZonalBuckets()
	return fsck.CheckCluster(x, bucketImage{w}, o)
}

// checkKeys requires that the restored brokers wrote with epochs that the original cluster never reached.
func (d *restoreDrill) checkKeys() error {
	highest := int64(0)
	for _, key := range d.original.Objects() {
		if _, id, err := metadata.ParseKey(key); err == nil {
			highest = max(highest, id.Epoch)
		}
	}
	for _, key := range d.c.w.Objects() {
		if _, id, err := metadata.ParseKey(key); err == nil && d.objects[key] == nil && id.Epoch <= highest {
			return blame(oracleRestore, "object %s reuses a broker epoch: the original cluster reached %d", key, highest)
		}
	}
	return nil
}
