package storecheck

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	storebucket "github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore/s3store"
)

// settingsTimeout bounds the requests for settings in one step. They are not retried, because the check can do without.
const settingsTimeout = 15 * time.Second

// hasS3Settings is false for a directory bucket, which has neither versions nor locks.
func (c *checker) hasS3Settings() bool { return c.s3 != nil && !c.file.S3.IsDirectoryBucket() }

// readObjectLock runs before the first write, because nobody could remove a locked object.
func (c *checker) readObjectLock(sc *host.Scope) bool {
	if !c.hasS3Settings() {
		return true
	}
	sc, cancel := sc.Child(c.h.Now().Add(settingsTimeout))
	defer cancel()
	lock, err := c.s3.ObjectLock(sc)
	switch {
	case isInterrupted(sc):
		return false
	case err != nil:
		c.report.add(unverified("Object lock", "s3:GetBucketObjectLockConfiguration", err,
			"the bucket has no default retention, under which weir's deletes would free no space"))
	case lock.Retention != "":
		c.report.add(finding{
			grade: failed, subject: "Object lock",
			text:   "Each new object is locked for " + lock.Retention + ", so weir's deletes would free no space.",
			remedy: "Remove the bucket's default retention, or use a bucket without Object Lock.",
		})
		return false
	case lock.Enabled:
		c.report.pass("Object lock", "It is enabled, but locks no new object.")
	default:
		c.report.pass("Object lock", "It is off.")
	}
	return true
}

func unreadable(subject, right string, err error) finding {
	return finding{
		grade: unknown, subject: subject, text: "The check cannot read it. On AWS that takes " + right + ".", cause: err,
	}
}

// unverified is the finding for an unreadable setting that could cost money or lose records. A server that lacks the
// request gets no warning, because no right would clear it.
func unverified(subject, right string, err error, harmless string) finding {
	if errors.Is(err, errors.ErrUnsupported) {
		return finding{
			grade: unknown, subject: subject, text: "The store does not offer this setting through its S3 API.", cause: err,
		}
	}
	return finding{
		grade: warning, subject: subject, text: "The check cannot read it.", cause: err,
		remedy: "Make sure that " + harmless + ".\nOr run the check again with the right to read it: on AWS, " + right + ".",
	}
}

// readSettings reports the settings that cost money or lose records.
func (c *checker) readSettings(sc *host.Scope) bool {
	sc, cancel := sc.Child(c.h.Now().Add(settingsTimeout))
	defer cancel()
	var findings []finding
	switch {
	case c.hasS3Settings():
		findings = c.s3Settings(sc)
	case c.s3 != nil:
		sample, err := c.s3.Treatment(sc, c.file.Prefix+"/"+sampleKey)
		noRules := fmt.Errorf("%w at a zonal endpoint", errors.ErrUnsupported)
		findings = []finding{
			c.judgeRegion(sc), judgeLifecycle(nil, noRules, sample, c.userPrefix), judgeEncryption(sample, err),
		}
	case !c.isDirectory():
		findings = c.otherSettings(sc)
	}
	if isInterrupted(sc) {
		return false
	}
	for _, f := range findings {
		c.report.add(f)
	}
	return true
}

func (c *checker) s3Settings(sc *host.Scope) []finding {
	sample, sampleErr := c.s3.Treatment(sc, c.file.Prefix+"/"+sampleKey)
	rules, rulesErr := c.s3.LifecycleRules(sc)
	var versioningErr error
	c.versioning, versioningErr = c.findVersioning(sc, sample)
	return []finding{
		c.judgeRegion(sc), c.judgeVersioning(versioningErr, rules, rulesErr),
		judgeLifecycle(rules, rulesErr, sample, c.userPrefix),
		judgeEncryption(sample, sampleErr),
	}
}

// otherSettings reports what the adapters of GCS, Azure and OSS can read.
func (c *checker) otherSettings(ctx context.Context) []finding {
	findings := []finding{{
		grade: unknown, subject: "Settings",
		text: "The check reads the region, versioning, lifecycle rules and object lock only from S3.\n" +
			"Make sure that no rule deletes or archives weir's objects. If the bucket keeps deleted objects,\n" +
			"it also keeps those of this check.",
	}}
	if adapter, warns := c.adapter.(interface{ Warning(context.Context) string }); warns {
		if problem, remedy, _ := strings.Cut(adapter.Warning(ctx), "; "); problem != "" {
			findings = append(findings, finding{grade: warning, subject: "Settings", text: problem, remedy: remedy})
		}
	}
	if adapter, asks := c.adapter.(interface{ Unsupported(context.Context) error }); asks {
		err := adapter.Unsupported(ctx)
		if err != nil {
			problem, remedy, _ := strings.Cut(err.Error(), "; ")
			findings = append(findings, finding{grade: failed, subject: "Settings", text: problem, remedy: remedy})
		}
	}
	if adapter, reads := c.adapter.(redundancyReader); reads {
		findings = append(findings, judgeRedundancy(ctx, adapter))
	}
	return findings
}

func (c *checker) judgeRegion(sc *host.Scope) finding {
	region, err := c.s3.Region(sc)
	if err != nil {
		return unreadable("Region", "s3:GetBucketLocation", err)
	}
	return finding{subject: "Region", text: "The store accepts requests for " + region + "."}
}

// judgeLifecycle returns the finding of the most harmful rule.
func judgeLifecycle(rules []s3store.LifecycleRule, readErr error, sample s3store.Treatment, prefix string) finding {
	worst := finding{subject: "Lifecycle", text: "No rule deletes or moves weir's objects."}
	if readErr != nil {
		worst = unverified("Lifecycle", "s3:GetLifecycleConfiguration", readErr,
			"no rule deletes or archives weir's objects")
		if sample.ExpiryRule != "" {
			rules = []s3store.LifecycleRule{{ID: sample.ExpiryRule, Expires: true}}
		}
	}
	for _, rule := range rules {
		if f := judgeRule(rule, prefix); f.grade > worst.grade {
			worst = f
		}
	}
	return worst
}

// archiveClasses are those whose objects must be restored before a read.
var archiveClasses = []string{"GLACIER", "DEEP_ARCHIVE"}

func judgeRule(rule s3store.LifecycleRule, prefix string) finding {
	f := finding{
		grade: failed, subject: "Lifecycle",
		remedy: "Remove the rule, or give weir a prefix that the rule does not cover. weir deletes expired records itself.",
	}
	switch {
	case rule.Expires:
		f.text = fmt.Sprintf("Rule %q deletes objects that weir may still need.", rule.ID)
	case slices.Contains(archiveClasses, rule.StorageClass):
		f.text = fmt.Sprintf("Rule %q moves objects to %s, where weir cannot read them.", rule.ID, rule.StorageClass)
	case rule.StorageClass != "":
		f.grade = warning
		f.text = fmt.Sprintf("Rule %q moves objects to %s, which may bill reads and early deletes.", rule.ID,
			rule.StorageClass)
	default:
		return finding{}
	}
	switch {
	case strings.HasPrefix(prefix, rule.Prefix):
		return f
	case strings.HasPrefix(rule.Prefix, prefix) && mayBeginKey(strings.TrimPrefix(rule.Prefix, prefix)):
		f.text += fmt.Sprintf(" It applies to keys that begin with %q, as some of weir's do.", rule.Prefix)
		return f
	}
	return finding{}
}

// hashedKeyStart matches what the key of a data object can begin with: its hash has eight hexadecimal digits.
var hashedKeyStart = regexp.MustCompile(`^([0-9a-f]{0,8}$|[0-9a-f]{8}/)`)

// mayBeginKey reports whether the key of an object that a cluster needs can begin with start.
func mayBeginKey(start string) bool {
	overlaps := func(dir string) bool { return strings.HasPrefix(dir, start) || strings.HasPrefix(start, dir) }
	dirs := []string{storebucket.Prefix, storebucket.WALPrefix, "wal/"}
	return hashedKeyStart.MatchString(start) || slices.ContainsFunc(dirs, overlaps)
}

func judgeEncryption(sample s3store.Treatment, readErr error) finding {
	const subject = "Encryption"
	switch {
	case readErr != nil:
		return unreadable(subject, "s3:GetObject", readErr)
	case sample.Encryption == "":
		return finding{subject: subject, text: "The store reports neither SSE-S3 nor SSE-KMS."}
	case !strings.HasPrefix(sample.Encryption, "aws:kms"):
		return finding{subject: subject, text: "Objects are encrypted with SSE-S3, which has no fee."}
	case sample.BucketKey:
		return finding{subject: subject, text: "Objects are encrypted with SSE-KMS and a Bucket Key."}
	}
	return finding{
		grade: warning, subject: subject,
		text:   "SSE-KMS has no Bucket Key, so AWS bills a KMS request for each PUT and GET: 3 USD for a million.",
		remedy: "Set the bucket's default encryption to SSE-KMS with a Bucket Key, or to SSE-S3.",
	}
}
