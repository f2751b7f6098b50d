package storecheck

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/s3store"
	"github.com/weirmq/weir/objectstore/storefile"
)

// Config describes a check.
type Config struct {
	Host *oshost.Host
	File *storefile.File
	// Open returns the adapter of a store, without its prefix.
	Open   func(*host.Scope, host.Host, *storefile.File) (objectstore.Store, error)
	Binary string // the weir that the local cluster runs
	Report io.Writer
	// BudgetWait is the longest time for which the default request budget delays a write to a bucket.
	BudgetWait time.Duration
}

const (
	// stepTimeout ends a step on a store that responds, but too slowly to finish.
	stepTimeout = 3 * time.Minute
	// writeGrace is how long the writes in flight may take after an interruption.
	writeGrace = 10 * time.Second
	// clusterPart names the part of the check's prefix that the local cluster gets. No other part has a longer name.
	clusterPart = "cluster"
)

var (
	// briefRetries tells a user soon about a mistyped endpoint.
	briefRetries = objectstore.Policy{Max: time.Second, Total: 10 * time.Second, Denied: -1}
	// patientRetries outlasts throttling, such as GCS's limit of one write a second to each key.
	patientRetries = objectstore.Policy{First: 20 * time.Millisecond, Max: time.Second, Total: time.Minute, Denied: -1}
)

// step is one part of a check. It returns false if the later steps must not run.
type step func(*checker, *host.Scope) bool

// checker is the state of one check.
type checker struct {
	h      host.Host
	root   *host.Scope // outlives an interruption
	binary string
	report *report

	budgetWait time.Duration

	steps  []step
	suite  suite
	settle time.Duration // how long a write that nobody waits for may take to appear

	userPrefix string          // "" or ends with a slash
	file       *storefile.File // configures the check's own prefix or directory
	adapter    objectstore.Store
	s3         *s3store.Store // the adapter, if it is that of S3
	meter      *objectstore.Metered
	store      objectstore.Store // the check's own prefix, without retries
	endWrites  func()

	hasWritten  bool
	versioning  versioning
	cannotFence bool
	localDir    string          // of the local cluster; "" until there is one
	nodeMetrics map[int]metrics // the latest of each of its nodes
}

// Run checks a store and prints the report. When ctx ends, it stops the check and cleans up. An error means that the
// check has not begun.
func Run(ctx context.Context, cfg Config) (Status, error) {
	c, err := newChecker(cfg)
	if err != nil {
		return NoVerdict, err
	}
	return c.run(ctx), nil
}

func newChecker(cfg Config) (*checker, error) {
	file, err := chooseLocation(cfg.Host, cfg.File)
	if err != nil {
		return nil, err
	}
	c := &checker{
		h: quietHost{cfg.Host}, root: cfg.Host.Root(), binary: cfg.Binary, file: file,
		report: newReport(cfg.Report, file, os.Environ()),
		steps: []step{
			(*checker).reach, (*checker).readObjectLock, (*checker).probe, (*checker).readSettings, (*checker).raceWrites,
			(*checker).runSuite, (*checker).timeRequests, (*checker).runCluster,
		},
		suite: wholeSuite(), settle: 2 * time.Second, nodeMetrics: map[int]metrics{},
	}
	if prefix := strings.Trim(cfg.File.Prefix, "/"); prefix != "" {
		c.userPrefix = prefix + "/"
	}
	if !c.isDirectory() {
		c.budgetWait = cfg.BudgetWait
	}
	if c.adapter, err = cfg.Open(c.root, cfg.Host, file); err != nil {
		if c.isDirectory() {
			_ = os.RemoveAll(file.Filesystem.Directory) // usually it could not be created
		}
		return nil, errors.New(c.report.redact(file.WithSource(err).Error()))
	}
	c.s3, _ = c.adapter.(*s3store.Store)
	c.meter = objectstore.WithMeter(c.h, c.adapter)
	var writes *host.Scope
	writes, c.endWrites = c.root.Child(0)
	c.store = under(finishingWrites{c.meter, writes}, file.Prefix)
	return c, nil
}

// chooseLocation returns the configuration of a new random prefix or directory inside the user's.
func chooseLocation(h host.Host, user *storefile.File) (*storefile.File, error) {
	var random [8]byte
	h.Secret(random[:])
	name := fmt.Sprintf("weir-check-%x", random)
	prefix := strings.Trim(user.Prefix, "/")
	if longest := objectstore.MaxPrefix - len("/"+name+"/"+clusterPart+"/"); len(prefix) > longest {
		return nil, fmt.Errorf("the prefix has %d bytes, and leaves no room for that of the check; check one of at most %d",
			len(prefix), longest)
	}
	if _, err := objectstore.WithPrefix(nil, prefix); err != nil {
		return nil, err
	}
	if user.Type == objectstore.TypeFilesystem {
		// Opening the store would create the directory and its parents, which the check would not remove.
		if _, err := os.ReadDir(user.Filesystem.Directory); err != nil {
			return nil, fmt.Errorf("%w; create the store's directory, or correct its path", err)
		}
	}
	return user.Below(name)
}

func (c *checker) run(ctx context.Context) Status {
	sc, interrupt := c.root.Child(0)
	defer interrupt()
	defer c.endWrites()
	stopWatching := context.AfterFunc(ctx, func() {
		interrupt()
		time.AfterFunc(writeGrace, c.endWrites)
	})
	defer stopWatching()

	c.report.printf("Checking %s. This takes up to two minutes.\n\n", c.location())
	for _, step := range c.steps {
		if sc.Err() != nil || !c.runStep(sc, step) {
			break
		}
	}
	interrupted := sc.Err() != nil
	if interrupted {
		c.report.printf("\nInterrupted. Removing what the check has written, which takes at most a minute.\n")
	}
	c.cleanUp()
	if c.hasWritten {
		c.reportPrice()
	}
	return c.report.conclude(interrupted, c.file.S3.IsDirectoryBucket())
}

func (c *checker) runStep(sc *host.Scope, step step) bool {
	sc, cancel := sc.Child(c.h.Now().Add(stepTimeout))
	defer cancel()
	return step(c, sc)
}

// fail reports the error of a step, and returns false. It does not blame the store for an interruption or an outage.
func (c *checker) fail(sc *host.Scope, f finding) bool {
	switch {
	case isInterrupted(sc):
		return false
	case sc.Err() != nil:
		f.grade = undecided
		f.remedy = fmt.Sprintf("This step did not finish in %v. Run the check closer to the store.", stepTimeout)
	case !c.stillResponds(sc):
		if isInterrupted(sc) {
			return false
		}
		f.grade = undecided
		f.remedy = "The store has stopped responding, or the credentials have expired. Correct that and run the check again."
	}
	c.report.add(f)
	return false
}

func (c *checker) stillResponds(sc *host.Scope) bool {
	_, err := objectstore.List(sc, objectstore.WithRetry(c.h, c.store, briefRetries), "absent/", "", 1)
	return err == nil
}

func (c *checker) isDirectory() bool { return c.file.Type == objectstore.TypeFilesystem }

// location names the check's own prefix or directory.
func (c *checker) location() string {
	if c.isDirectory() {
		return "the directory " + c.file.Filesystem.Directory
	}
	return c.adapter.Name() + " under " + c.file.Prefix + "/"
}

func under(store objectstore.Store, prefix string) objectstore.Store {
	store, err := objectstore.WithPrefix(store, prefix)
	if err != nil {
		panic(err) // chooseLocation has checked the user's prefix, and the others are constants
	}
	return store
}

// quietHost drops the log of retries. The conformance suite provokes many, and the report has the errors that last.
type quietHost struct{ host.Host }

func (quietHost) Log() *slog.Logger { return slog.New(slog.DiscardHandler) }

func isInterrupted(sc *host.Scope) bool { return errors.Is(sc.Err(), host.ErrCancelled) }
