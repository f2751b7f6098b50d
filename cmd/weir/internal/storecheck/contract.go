package storecheck

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	storebucket "github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/fenceprobe"
	"github.com/weirmq/weir/objectstore/storetest"
)

const (
	// sampleKey is the object from which readSettings learns how the bucket treats weir's writes.
	sampleKey = "sample"

	// The fencing probe of a starting broker is repeated so often, unless that takes longer than fencingTime.
	fencingRepeats = 10
	fencingTime    = 8 * time.Second

	rightsRemedy = "Allow these credentials to get, put, list and delete objects under the prefix. On AWS that is " +
		"s3:GetObject, s3:PutObject, s3:ListBucket and s3:DeleteObject, and with SSE-KMS also kms:GenerateDataKey and " +
		"kms:Decrypt."
	contractRemedy = "Upgrade the store's server, remove any cache or proxy in front of it, or use another store."
	fencingRemedy  = fenceprobe.UpgradeAdvice + ", give the WAL another store with --wal-objstore-config, or use " +
		"--wal volume."
)

// reach lists the new prefix. Without that right the check could not find its objects again, so it writes none.
func (c *checker) reach(sc *host.Scope) bool {
	_, err := objectstore.List(sc, objectstore.WithRetry(c.h, c.store, briefRetries), "", "", 1)
	if err == nil || isInterrupted(sc) {
		return err == nil
	}
	remedy := "Check the endpoint, that the store is running, and that this machine can reach it."
	if objectstore.Definite(err) { // the adapters name the setting to correct
		remedy = "Correct what the error names, and run the check again."
	}
	c.report.add(finding{
		grade: undecided, subject: "Access", text: "The check cannot list the store.", cause: c.file.WithSource(err),
		remedy: remedy,
	})
	return false
}

// probe tests the four rights, as a starting server does.
func (c *checker) probe(sc *host.Scope) bool {
	store := objectstore.WithRetry(c.h, c.store, briefRetries)
	// A delete comes first, so that credentials without that right leave nothing behind.
	c.hasWritten = true
	if err := store.Delete(sc, sampleKey); err != nil {
		c.hasWritten = !errors.Is(err, objectstore.ErrDenied) // in a versioned bucket, a delete writes a marker
		return c.failAccess(sc, "The store refuses deletes, so weir could never free space.", err)
	}
	if err := store.Put(sc, sampleKey, objectstore.BytesBody([]byte("weir check"))); err != nil {
		return c.failAccess(sc, "The store refuses writes.", err)
	}
	err := objectstore.Probe(sc, c.h, c.store)
	if errors.Is(err, objectstore.ErrUnconditional) {
		c.refuseObjectWAL(err)
		c.store = objectstore.WithCheckedWrites(c.store) // as a server with a volume WAL does
		err = objectstore.Probe(sc, c.h, c.store)
	}
	if err != nil {
		return c.failAccess(sc, "A server would refuse to start on this store.", err)
	}
	c.report.pass("Access", "The credentials may put, get, list and delete objects.")
	return true
}

func (c *checker) failAccess(sc *host.Scope, text string, err error) bool {
	remedy := "Correct what the error names. If it names no setting: " + contractRemedy
	if errors.Is(err, objectstore.ErrDenied) {
		remedy = rightsRemedy
	}
	return c.fail(sc, finding{grade: failed, subject: "Access", text: text, cause: err, remedy: remedy})
}

func (c *checker) refuseObjectWAL(cause error) {
	c.cannotFence = true
	c.report.add(finding{
		grade: unfenced, subject: "Fencing", text: "With an object WAL, a failover could lose acknowledged records.",
		cause: cause, remedy: fencingRemedy,
	})
}

// raceWrites tests that conditional writes are atomic.
func (c *checker) raceWrites(sc *host.Scope) bool {
	if c.cannotFence {
		return true
	}
	start := c.h.Now()
	keys := 0
	for keys < fencingRepeats*fenceprobe.Keys && c.h.Now().Sub(start) < fencingTime {
		err := fenceprobe.Check(sc, c.h, c.store)
		if errors.Is(err, fenceprobe.ErrNotAtomic) {
			c.refuseObjectWAL(err)
			return true
		}
		if err != nil {
			return c.fail(sc, finding{grade: failed, subject: "Fencing", cause: err, remedy: contractRemedy})
		}
		keys += fenceprobe.Keys
	}
	c.report.pass("Fencing", "Overlapping conditional writes to %d keys never had two winners.", keys)
	return true
}

// suite is the conformance cases, by what their failure means. It lacks the race of conditional writes, because
// raceWrites is the stricter test, and the case takes a minute on a store that makes the losers wait.
type suite struct{ core, flatKeys []storetest.Case }

func wholeSuite() suite { return suite{storetest.CoreCases(), storetest.FlatKeyCases()} }

// mayHoldCluster reports whether the user's prefix, or one that contains it, is a cluster's data store or WAL store, or
// cannot be listed. A cluster lists all keys under its prefix, however deep.
func (c *checker) mayHoldCluster(sc *host.Scope) bool {
	store := objectstore.WithRetry(c.h, c.meter, briefRetries)
	prefixes := []string{""}
	for i, char := range c.userPrefix {
		if char == '/' {
			prefixes = append(prefixes, c.userPrefix[:i+1])
		}
	}
	for _, prefix := range prefixes {
		for _, marks := range []string{storebucket.Prefix, storebucket.WALPrefix} {
			if found, err := objectstore.List(sc, store, prefix+marks, "", 1); err != nil || len(found) > 0 {
				return true
			}
		}
	}
	return false
}

// runSuite runs the conformance cases at the same time, because they mostly wait for the store.
func (c *checker) runSuite(sc *host.Scope) bool {
	required := c.suite.core
	cases := slices.Concat(required, c.suite.flatKeys)
	// In a store that treats keys as paths, the keys of those cases would break the cluster's listings of its prefix.
	if c.mayHoldCluster(sc) {
		cases = required
		c.report.add(finding{
			grade: unknown, subject: "Key names",
			text: "The check skips the cases with unusual keys, because a cluster may be using this prefix or one above it.",
		})
	}
	failures := make([]error, len(cases))
	err := fanout.Each(sc, c.h, len(cases), len(cases), func(sc *host.Scope, i int) error {
		retries := patientRetries
		if i >= len(required) { // SeaweedFS answers one of these with status 500, however often it is asked
			retries = briefRetries
		}
		store := objectstore.WithRetry(c.h, under(c.store, fmt.Sprintf("case-%d", i)), retries)
		if err := cases[i].Task(sc, c.h, store); err != nil {
			failures[i] = fmt.Errorf("%q: %w", cases[i].Name, err)
		}
		return nil
	})
	if err := cmp.Or(errors.Join(failures[:len(required)]...), err, sc.Err()); err != nil {
		remedy := contractRemedy
		// Some servers mishandle a request with a CRC32C, and store other bytes without any error.
		if c.hasS3Settings() && !c.file.S3.SendContentMD5 {
			remedy = "If objects come back altered, try a configuration file with send_content_md5: true. " + remedy
		}
		if c.versioning.leavesMarkers() { // versitygw takes a delete marker for an object when it checks a condition
			remedy = "Try a bucket that has never had versioning. " + remedy
		}
		return c.fail(sc, finding{
			grade: failed, subject: "Conformance", text: "The store does not behave as weir needs:", cause: err,
			remedy: remedy,
		})
	}
	c.report.pass("Conformance", "The store passes the %d cases of reads, writes, listings and deletes that weir needs.",
		len(required))
	if err := errors.Join(failures[len(required):]...); err != nil {
		c.report.add(finding{
			grade: warning, subject: "Key names", text: "The store treats keys as paths, which weir tolerates:",
			cause: err,
			remedy: "Keep other objects out of the data store's prefix, because they could break its listings. That includes " +
				"those of a separate WAL store or a zonal store.",
		})
	}
	return true
}
