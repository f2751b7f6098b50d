package backupcut

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/reconcile"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/objectstore"
)

// holdsMax is far above the backups that run at once, and the holds that interrupted ones leave until they expire.
const holdsMax = 64

var validName = regexp.MustCompile(`^[0-9a-f]{16,64}$`)

// Deps are the parts of the broker that a Service uses.
type Deps struct {
	Host       host.Host
	Member     *session.Member
	Storage    *storage.Storage
	Admin      *admin.Admin
	Store      objectstore.Store
	Reconciler *reconcile.Loop
	Every      time.Duration // between two looks at the holds
}

// Service serves the steps of backups on one broker. Any task may call it.
type Service struct{ Deps }

// New returns a Service, and makes the reconciling loop end the holds that are not renewed.
func New(deps Deps) *Service {
	s := &Service{Deps: deps}
	reconcile.Register(deps.Reconciler, reconcile.Kind[metadata.BackupHold]{
		Name: "backup holds", Failing: failing.BackupHold, List: s.listHolds, Remove: s.expire,
		Pace: reconcile.Pace{
			Every: deps.Every, AtOnce: 1, Timeout: manage.BackupStepTimeout,
			Retry: backoff.Exponential{Min: time.Second, Max: time.Minute},
		},
	})
	return s
}

// Register makes a server respond to other brokers.
func (s *Service) Register(server *rpc.Server) {
	server.Handle(rpc.Endpoint{Method: methodPart, Name: "broker.backup", Handler: s.servePart, Concurrency: holdsMax})
}

// Serve takes one step of the backup with that name. An error that is no *manage.Error may pass.
func (s *Service) Serve(sc *host.Scope, op manage.Op, name string) (step manage.BackupStep, err error) {
	if !validName.MatchString(name) {
		return step, manage.Errorf(manage.Invalid, "the name of a backup must be 16 to 64 hexadecimal digits")
	}
	step.Cluster = s.Member.ClusterID
	if op == manage.EndBackup {
		return step, s.end(sc, name, func(metadata.BackupHold) bool { return true })
	}
	// Each step holds, because what it stores is deleted only with a hold.
	if err := s.hold(sc, name); err != nil || op == manage.HoldForBackup {
		return step, err
	}
	var state *metadata.State
	if op == manage.CutForBackup {
		state, step.Ends, err = s.cut(sc)
	} else {
		state, err = s.flush(sc)
	}
	if err != nil {
		return step, err
	}
	index, _ := state.Index()
	step.Snapshot = fmt.Sprintf("%s%s-%016x", s.prefix(), name, index)
	return step, s.Store.Put(sc, step.Snapshot, objectstore.BytesBody(state.Snapshot()))
}

func (s *Service) prefix() string { return bucket.Prefix + s.Member.ClusterID.String() + "/backups/" }

func (s *Service) hold(sc *host.Scope, name string) error {
	if err := s.Member.Sync(sc); err != nil {
		return fmt.Errorf("waiting for controller quorum: %w", err)
	}
	var index uint64
	var level metadata.Level
	s.Member.Meta.Read(func(state *metadata.State) {
		index, _ = state.Index()
		level = state.Level()
	})
	if level < metadata.LevelPipelining {
		return manage.Errorf(manage.NeedsUpgrade, "a backup needs feature level %d, but the cluster is at level %d; run "+
			"weir cluster upgrade", metadata.LevelPipelining, level)
	}
	return s.Admin.AlterEntities(sc, func(table *metadata.Entities) ([]*metadatapb.Entity, error) {
		h, found := table.BackupHold(name)
		if !found && len(table.BackupHolds()) >= holdsMax {
			return nil, manage.Errorf(manage.Invalid, "%d backups are running, or have died in the last %s; try again later",
				holdsMax, manage.BackupHoldTimeout)
		}
		if !found {
			h.Since = index
		}
		h.Renewals++
		return []*metadatapb.Entity{h.Entity()}, nil
	})
}

// listHolds gives each renewal an id of its own, so that the delay begins again with it.
func (s *Service) listHolds() (list []reconcile.Orphan[metadata.BackupHold]) {
	s.Member.Meta.Read(func(state *metadata.State) {
		for _, h := range state.Entities().BackupHolds() {
			list = append(list, reconcile.Orphan[metadata.BackupHold]{
				ID: fmt.Sprint(h.Name, "/", h.Since, "/", h.Renewals), Delay: manage.BackupHoldTimeout, Value: h,
			})
		}
	})
	return list
}

func (s *Service) expire(sc *host.Scope, listed metadata.BackupHold, _ host.Time) error {
	return s.end(sc, listed.Name, func(h metadata.BackupHold) bool { return h == listed })
}

// end removes a hold if it is selected. The snapshots go first, because nothing would lead to them afterwards. It also
// deletes those that late requests have stored after their holds were gone.
func (s *Service) end(sc *host.Scope, name string, selected func(metadata.BackupHold) bool) error {
	stored, err := objectstore.List(sc, s.Store, s.prefix(), "", objectstore.ServicePage)
	if err != nil {
		return err
	}
	if err := s.Member.Sync(sc); err != nil {
		return err
	}
	for _, info := range stored {
		owner, _, _ := strings.Cut(strings.TrimPrefix(info.Key, s.prefix()), "-")
		var h metadata.BackupHold
		var held bool
		s.Member.Meta.Read(func(state *metadata.State) { h, held = state.Entities().BackupHold(owner) })
		if held && (owner != name || !selected(h)) {
			continue
		}
		if err := s.Store.Delete(sc, info.Key); err != nil {
			return err
		}
	}
	return s.Admin.AlterEntities(sc, func(table *metadata.Entities) ([]*metadatapb.Entity, error) {
		h, found := table.BackupHold(name)
		if !found || !selected(h) {
			return nil, nil
		}
		return []*metadatapb.Entity{h.Removal()}, nil
	})
}
