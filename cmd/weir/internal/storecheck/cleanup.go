package storecheck

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/s3store"
	"github.com/weirmq/weir/objectstore/storefile"
)

const (
	cleanupTimeout = time.Minute
	// cleanupPasses bounds the rounds of deletes on a store that confirms them and keeps the objects.
	cleanupPasses = 3
	listPage      = 1000
)

// finishingWrites lets a write that has begun ignore the cancellation of its scope, but not its deadline. An abandoned
// write could otherwise take effect after the cleanup's last listing.
type finishingWrites struct {
	objectstore.Store
	limit *host.Scope // ends the writes that take too long after an interruption
}

func (s finishingWrites) scope(sc *host.Scope) (*host.Scope, func()) {
	if sc.Err() != nil {
		return sc, func() {}
	}
	return s.limit.Child(sc.Until())
}

func (s finishingWrites) Put(sc *host.Scope, key string, body objectstore.Body) error {
	sc, cancel := s.scope(sc)
	defer cancel()
	return s.Store.Put(sc, key, body)
}

func (s finishingWrites) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	sc, cancel := s.scope(sc)
	defer cancel()
	return s.Store.PutIfAbsent(sc, key, body)
}

// StreamRange keeps the adapter's streaming reads within reach of the conformance suite.
func (s finishingWrites) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	return objectstore.StreamRange(sc, s.Store, key, off, n, read)
}

// DeleteBatch implements objectstore.BatchDeleter.
func (s finishingWrites) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	return objectstore.DeleteBatch(sc, s.Store, keys)
}

// cleanUp removes what the check has written, or reports what is left. There are no multipart uploads to abort, because
// every adapter sends an object in one request.
func (c *checker) cleanUp() {
	if c.localDir != "" { // it comes first, because it has a copy of the credentials
		c.removeDirectory(c.localDir)
	}
	if c.hasWritten && !c.isDirectory() {
		sc, cancel := c.root.Child(c.h.Now().Add(cleanupTimeout))
		defer cancel()
		c.removeObjects(sc)
		c.removeVersions(sc)
	}
	if closer, closes := c.adapter.(io.Closer); closes {
		_ = closer.Close() // nothing in it is needed any more
	}
	if c.isDirectory() {
		c.removeDirectory(c.file.Filesystem.Directory)
	}
	switch {
	case c.report.counts[leftover] > 0:
	case c.hasWritten:
		c.report.pass("Cleanup", "All that the check wrote is removed.")
	default:
		c.report.pass("Cleanup", "The check wrote no object.")
	}
}

func (c *checker) removeDirectory(dir string) {
	if err := os.RemoveAll(dir); err != nil {
		c.report.add(finding{
			grade: leftover, subject: "Cleanup", text: "The directory " + dir + " is left.", cause: err,
			remedy: "Run: rm -r " + cli.ShellQuote(dir),
		})
	}
}

func (c *checker) removeObjects(sc *host.Scope) {
	store := objectstore.WithRetry(c.h, under(c.meter, c.file.Prefix), briefRetries)
	if c.localDir != "" { // the last PUTs of the killed brokers may still be on their way
		_ = c.h.Sleep(sc, c.settle) // the listing reports an ended scope
	}
	left, err := sweep(
		func() ([]string, error) { return c.listOwnKeys(sc, store) },
		func(keys []string) error { return cmp.Or(objectstore.DeleteAll(sc, c.h, store, keys)...) },
	)
	if err == nil && len(left) == 0 {
		return
	}
	text := "Objects may be left in " + c.location() + "."
	if len(left) > 0 {
		text = fmt.Sprintf("%s left in %s: %s", cli.Count(len(left), "object is", "objects are"), c.location(), firstOf(left))
	}
	c.report.add(finding{
		grade: leftover, subject: "Cleanup", text: text, cause: err,
		remedy: "With credentials that may delete, run: " + removalCommand(c.file),
	})
}

func (c *checker) removeVersions(sc *host.Scope) {
	if !c.hasS3Settings() || c.versioning == versioningOff {
		return
	}
	prefix := c.file.Prefix + "/"
	left, err := sweep(
		func() ([]s3store.Version, error) { return c.s3.ListVersions(sc, prefix) },
		func(versions []s3store.Version) error { return c.s3.DeleteVersions(sc, versions) },
	)
	// Credentials with a broker's rights cannot list versions. That alone must not fail a bucket that showed none.
	if len(left) == 0 && (err == nil || c.versioning == versioningUnseen) {
		return
	}
	text := "Old versions and delete markers are"
	switch {
	case len(left) > 0:
		text = cli.Count(len(left), "version or delete marker is", "versions and delete markers are")
	case c.versioning == versioningSuspended:
		text = "Delete markers are"
	case c.versioning == versioningUnknown:
		text = "If the bucket has versioning, old versions and delete markers are"
	}
	c.report.add(finding{
		grade: leftover, subject: "Cleanup", text: text + " left in " + c.location() + ".", cause: err,
		remedy: "Let a lifecycle rule expire them, or delete them with s3:ListBucketVersions and s3:DeleteObjectVersion. " +
			"This lists them:\n" + awsCommand(c.file, "s3api list-object-versions --bucket "+
			cli.ShellQuote(c.file.S3.Bucket)+" --prefix "+cli.ShellQuote(prefix)),
	})
}

// sweep removes what list returns until that is nothing. It returns what is left, or only an error if it cannot tell.
func sweep[T any](list func() ([]T, error), remove func([]T) error) ([]T, error) {
	var removeErr error
	for pass := 0; ; pass++ {
		left, err := list()
		if err != nil || len(left) == 0 {
			return nil, err
		}
		if pass == cleanupPasses {
			return left, removeErr
		}
		removeErr = remove(left)
	}
}

// listOwnKeys returns the keys of store, which is the check's prefix.
func (c *checker) listOwnKeys(sc *host.Scope, store objectstore.Store) ([]string, error) {
	keys, err := listInOrder(sc, store)
	if c.s3 == nil || !errors.Is(err, objectstore.ErrTerminal) {
		return keys, err
	}
	// The adapter refuses a listing that is out of order, but such a store must be cleaned up too.
	return c.s3.ListUnordered(sc, c.file.Prefix+"/")
}

func listInOrder(sc *host.Scope, store objectstore.Store) ([]string, error) {
	var keys []string
	for after := ""; ; after = keys[len(keys)-1] {
		page, err := objectstore.List(sc, store, "", after, listPage)
		for _, object := range page {
			keys = append(keys, object.Key)
		}
		if err != nil || len(page) < listPage {
			return keys, err
		}
	}
}

func firstOf(keys []string) string {
	const most = 5
	if len(keys) > most {
		keys = append(slices.Clone(keys[:most]), "and others")
	}
	return strings.Join(keys, ", ")
}

// removalCommand returns the command of the provider's own tool that deletes all objects under the prefix of file.
func removalCommand(file *storefile.File) string {
	path := file.Setting("bucket") + "/" + file.Prefix + "/"
	switch file.Type {
	case storefile.TypeGCS:
		return "gcloud storage rm --recursive " + cli.ShellQuote("gs://"+path)
	case storefile.TypeOSS:
		return "ossutil rm --recursive " + cli.ShellQuote("oss://"+path)
	case storefile.TypeAzure:
		return fmt.Sprintf("az storage blob delete-batch --account-name %s --source %s --pattern %s",
			cli.ShellQuote(file.Setting("storage_account")), cli.ShellQuote(file.Setting("container")),
			cli.ShellQuote(file.Prefix+"/*"))
	}
	return awsCommand(file, "s3 rm --recursive "+cli.ShellQuote("s3://"+path))
}

func awsCommand(file *storefile.File, arguments string) string {
	command := "aws " + arguments
	if file.S3.Region != "" {
		command += " --region " + cli.ShellQuote(file.S3.Region)
	}
	switch {
	case strings.HasSuffix(file.S3.Endpoint, ".amazonaws.com"):
		return command
	case file.S3.Insecure:
		return command + " --endpoint-url " + cli.ShellQuote("http://"+file.S3.Endpoint)
	}
	return command + " --endpoint-url " + cli.ShellQuote("https://"+file.S3.Endpoint)
}
