package workload

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

const (
	oracleIdentity = "online:StoreIdentity"
	otherBucket    = "other-bucket"
	refusalTime    = 5 * time.Second // for a start that must not succeed
)

// MistakeSettings say what a run's operator gets wrong.
type MistakeSettings struct {
	WrongBucket int           `json:"wrong_bucket,omitempty"` // restarts that use another bucket
	CopyAt      time.Duration `json:"copy_at_ns,omitempty"`   // the data directories are copied, to be started last
	Clone       bool          `json:"clone,omitempty"`        // a standalone server is finally copied, idle and stopped
	// RestoreAt is when the bucket is copied, to be restored as if every disk had been lost then. The bucket is also
	// restored as it is just before the final stop, and after it. At the same time an operator begins to run weir backup.
	RestoreAt time.Duration `json:"restore_at_ns,omitempty"`
}

// DrawMistakes draws the mistakes of a run of the given duration.
func DrawMistakes(seed uint64, duration time.Duration) MistakeSettings {
	rng := stream(seed, "mistakes", 0)
	sometime := func() time.Duration { return pick(rng, 0, 0, time.Duration(rng.Int64N(int64(duration)))) }
	s := MistakeSettings{
		WrongBucket: pick(rng, 0, 0, 1, 2), CopyAt: sometime(), Clone: rng.IntN(3) == 0, RestoreAt: sometime(),
	}
	s.RestoreAt = max(s.RestoreAt, sometime()) // late copies have more merged, compacted and deleted objects
	return s
}

// Server is a machine that runs a node.
type Server struct {
	Machine *sim.Machine
	Config  func(host.Host) node.Config
}

// Mistakes carries out the MistakeSettings of a run.
type Mistakes struct {
	// Audit runs a disk audit of the ledger. Without it, no bucket is restored.
	Audit func(when string)

	c           *Crowd
	ledger      *Ledger
	servers     []Server
	active      bool
	wrongStarts int
	copies      [][]*sim.Volume // by server, then as dataVolumes
	backups     []*bucketCopy   // taken at RestoreAt, before the final stop and after it
	skewed      *bucketCopy     // taken when the bucket had only a part of a transaction; often nil
	last        lastWrites
}

var dataVolumes = [...]string{nodeVolume, metaVolume, walVolume}

// Begin schedules the mistakes once the clients' work has begun.
func (m *Mistakes) Begin(c *Crowd, ledger *Ledger, servers ...Server) {
	active := c.settings.Beyond == nil && !c.settings.Node.FileStore
	*m = Mistakes{Audit: m.Audit, c: c, ledger: ledger, servers: servers, active: active}
	at := func(d time.Duration, do func()) {
		if m.active && d > 0 && d < c.settings.Duration {
			c.w.After(host.Time(d), do)
		}
	}
	at(c.settings.Mistakes.CopyAt, func() {
		for _, s := range servers {
			m.copies = append(m.copies, copyData(s.Machine))
		}
	})
	if m.Audit != nil {
		at(c.settings.Mistakes.RestoreAt, m.planBackup)
		at(c.settings.Mistakes.RestoreAt, m.startBackups)
	}
	if m.Audit != nil && m.active && c.settings.Mistakes.RestoreAt > 0 {
		m.watchForSkew()
	}
}

// planBackup takes the early backup. In two of three runs with a transformer it first waits a while for a transaction
// with pending offsets, which few instants have. Other runs with zonal stores wait for a record that is only there.
func (m *Mistakes) planBackup() {
	c := m.c
	if !c.backupAwaitsOffsets() && c.zonal == nil {
		m.backUp()
		return
	}
	c.backupDue = m.backUp
	left := c.began.Add(c.settings.Duration).Sub(c.w.Now())
	c.w.After(host.Time(min(left/2, 3*time.Second)), func() { c.takeDueBackup(0) })
}

func (c *Crowd) backupAwaitsOffsets() bool {
	return withRole(RoleTransformer)(c.settings) && c.plan.Seed%3 != 0
}

// takeDueBackup takes the backup that planBackup has deferred, after a delay, and reports whether there was one.
func (c *Crowd) takeDueBackup(delay time.Duration) bool {
	backUp := c.backupDue
	if backUp == nil {
		return false
	}
	c.backupDue = nil
	c.w.After(host.Time(delay), backUp)
	return true
}

// backUp copies the bucket of the running nodes.
func (m *Mistakes) backUp() {
	m.backups = append(m.backups, m.copyRunningBucket())
}

func (m *Mistakes) copyRunningBucket() *bucketCopy {
	m.Audit("when the bucket is copied")
	return newBucketCopy(m.c, m.ledger, false)
}

// BeforeStop leaves work for the final stop, if the bucket is to be restored after it.
func (m *Mistakes) BeforeStop() error {
	if m.backups == nil {
		return nil
	}
	if err := m.last.run(m.c); err != nil {
		return err
	}
	m.backUp()
	return nil
}

// restoreBackups restores the bucket as it was during the run, at its end, and after the stop.
func (m *Mistakes) restoreBackups() error {
	rng, early, late := stream(m.c.plan.Seed, "restore", 0), m.backups[0], m.backups[1]
	if rng.IntN(4) > 0 {
		late.fallBackTo(early)
	}
	early.damage(rng)
	late.damage(rng)
	m.backups = append(m.backups, newBucketCopy(m.c, m.ledger, true))
	for i, when := range []string{"a crash", "a late crash", "the stop"} {
		if err := newRestoreDrill(m.c, m.backups[i], m.last, rng).run(); err != nil {
			return fmt.Errorf("restore after %s: %w", when, err)
		}
	}
	if err := m.restoreTarget(); err != nil {
		return fmt.Errorf("restore of a backup: %w", err)
	}
	if m.skewed == nil {
		return nil
	}
	if err := newRestoreDrill(m.c, m.skewed, m.last, rng).run(); err != nil {
		return fmt.Errorf("restore after a crash between the uploads of a transaction: %w", err)
	}
	return nil
}

func copyData(m *sim.Machine) (volumes []*sim.Volume) {
	for _, name := range dataVolumes {
		volumes = append(volumes, m.Volume(name).Clone(m.Name()+"-copy/"+name))
	}
	return volumes
}

func attachData(m *sim.Machine, volumes []*sim.Volume) {
	for i, name := range dataVolumes {
		m.Attach(name, volumes[i])
	}
}

// StartWrongly starts a node against another bucket if that is due, and reports whether it did. The process must then
// exit.
func (m *Mistakes) StartWrongly(sc *host.Scope, h host.Host, config func(host.Host) node.Config) bool {
	if !m.active || m.wrongStarts >= m.c.settings.Mistakes.WrongBucket ||
		m.c.w.Now() >= m.c.began.Add(m.c.settings.Duration) {
		return false
	}
	m.wrongStarts++
	m.c.count(fault.WrongBucket)
	cfg := config(h)
	if !m.c.withWrongWALStore(h, &cfg) {
		cfg.Store, _ = objectstore.WithPrefix(cfg.Store, otherBucket) // the prefix is valid
	}
	cfg.Form = false // a wiped founder would rightly form a cluster there
	sc, cancel := sc.Child(h.Now().Add(refusalTime))
	defer cancel()
	n, err := node.Start(sc, h, cfg)
	if err == nil && n.Broker() != nil {
		m.c.fail(oracleIdentity, "node %d serves clients from another bucket", cfg.NodeID)
	} else if err == nil {
		_ = n.Failed(sc) // a controller is refused only once it has a quorum
	}
	if slices.ContainsFunc(m.c.w.Objects(), func(key string) bool { return strings.HasPrefix(key, otherBucket) }) {
		m.c.fail(oracleIdentity, "node %d wrote to another bucket", cfg.NodeID)
	}
	return true
}

// Finish makes the remaining mistakes. Every node must have restarted since the clients' work and then stopped,
// and no supervisor may restart it.
func (m *Mistakes) Finish() error {
	if err := m.c.w.Err(); err != nil || !m.active {
		return err
	}
	if m.backups != nil {
		if err := m.restoreBackups(); err != nil {
			return err
		}
	}
	if m.c.settings.Mistakes.Clone && m.c.settings.Cluster == nil {
		if err := m.copyIdleServer(); err != nil {
			return err
		}
		if err := m.startClones(); err != nil {
			return err
		}
	}
	if m.copies != nil {
		return m.startCopies()
	}
	if m.backups != nil && m.c.settings.Cluster == nil {
		return m.startAfterRestore()
	}
	return nil
}

// startAfterRestore restores a standalone server's own bucket. The server must be refused from then on.
func (m *Mistakes) startAfterRestore() error {
	err := m.c.w.Do(m.c.w.Machine("successor"), func(h host.Host, sc *host.Scope) error {
		_, err := node.Restore(sc, h, m.servers[0].Config(h), uuid.UUID{})
		return err
	})
	if err != nil {
		return blame(oracleRestore, "%w", err)
	}
	_, refused, err := m.startAll(m.servers)
	if err == nil && refused == 0 {
		return blame(oracleIdentity, "a server was not refused after its bucket had been restored")
	}
	return err
}

// startAll starts servers side by side, ends their processes, and counts the brokers that served and the refusals.
func (m *Mistakes) startAll(servers []Server) (served, refused int, err error) {
	w, starting := m.c.w, len(servers)
	for _, s := range servers {
		s.Machine.KillWith(sim.KeepUnsynced)
		s.Machine.Boot(func(h host.Host, sc *host.Scope) {
			if n, err := node.Start(sc, h, s.Config(h)); errors.Is(err, node.ErrStaleData) {
				refused++
			} else if err == nil && n.Broker() != nil {
				served++
			}
			starting--
		})
	}
	until := w.Now() + settleTime
	if m.c.settings.Cluster != nil { // the first refusals take the quorum from the others
		until = w.Now().Add(refusalTime)
	}
	err = w.Run(func() bool { return starting == 0 || w.Now() > until })
	for _, s := range servers {
		s.Machine.KillWith(sim.KeepUnsynced)
	}
	return served, refused, err
}

// startClones starts a standalone server beside a clone of its data, twice. Exactly one of them may serve.
func (m *Mistakes) startClones() error {
	m.c.count(fault.ClonedData)
	original := m.servers[0]
	clone := Server{Machine: m.c.w.Machine("clone"), Config: func(h host.Host) node.Config {
		cfg := original.Config(h)
		cfg.Listen = "clone:9092"
		return cfg
	}}
	attachData(clone.Machine, copyData(original.Machine))
	for range 2 {
		if served, refused, err := m.startAll([]Server{original, clone}); err != nil {
			return err
		} else if served != 1 || refused != 1 {
			return blame(oracleIdentity, "of a server and its clone, %d served and %d were refused", served, refused)
		}
	}
	return nil
}

// startCopies starts every node, twice, from the copy of its data that was taken during the run.
func (m *Mistakes) startCopies() error {
	m.c.count(fault.StaleData)
	for i, s := range m.servers {
		s.Machine.KillWith(sim.KeepUnsynced)
		attachData(s.Machine, m.copies[i])
	}
	for range 2 {
		if served, _, err := m.startAll(m.servers); err != nil {
			return err
		} else if served > 0 {
			return blame(oracleIdentity, "%d brokers served from stale copies of the data directories", served)
		}
	}
	return nil
}
