package storecheck

import (
	"slices"
	"strings"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore/s3store"
)

// versioning is what the check knows of what a delete leaves behind.
type versioning int

const (
	versioningUnknown versioning = iota
	versioningOff
	versioningUnseen // the setting is unreadable, but a write and a delete showed no sign of it
	versioningSuspended
	versioningOn
)

func (v versioning) leavesMarkers() bool { return v == versioningSuspended || v == versioningOn }

// findVersioning reads the setting. If that fails, it returns the error with what the sample object shows, which it
// deletes.
func (c *checker) findVersioning(sc *host.Scope, sample s3store.Treatment) (versioning, error) {
	state, readErr := c.s3.Versioning(sc)
	switch {
	case state == s3store.VersioningEnabled || sample.Versioned:
		return versioningOn, readErr
	case state == s3store.VersioningSuspended:
		return versioningSuspended, nil
	case readErr == nil:
		return versioningOff, nil
	}
	// While versioning is suspended, a new object looks as in a bucket that never had it. Only a delete tells them apart.
	if c.store.Delete(sc, sampleKey) != nil {
		return versioningUnknown, readErr
	}
	switch marked, err := c.s3.HasDeleteMarker(sc, c.file.Prefix+"/"+sampleKey); {
	case err != nil:
		return versioningUnknown, readErr
	case marked:
		return versioningSuspended, readErr
	}
	return versioningUnseen, readErr
}

func (c *checker) judgeVersioning(readErr error, rules []s3store.LifecycleRule, rulesErr error) finding {
	const subject = "Versioning"
	switch {
	case c.versioning == versioningOff:
		return finding{subject: subject, text: "It is off."}
	case !c.versioning.leavesMarkers():
		f := unverified(subject, "s3:GetBucketVersioning", readErr, "the bucket has never had versioning")
		if c.versioning == versioningUnseen {
			f.text += "\nIt is probably off, because the store reported no version and no delete marker."
		}
		return f
	}
	rules = slices.DeleteFunc(slices.Clone(rules), func(rule s3store.LifecycleRule) bool {
		return !strings.HasPrefix(c.userPrefix, rule.Prefix)
	})
	expiresVersions := slices.ContainsFunc(rules, func(rule s3store.LifecycleRule) bool { return rule.ExpiresVersions })
	expiresMarkers := slices.ContainsFunc(rules, func(rule s3store.LifecycleRule) bool { return rule.ExpiresMarkers })
	f := finding{grade: warning, subject: subject, text: "It is on"}
	if c.versioning == versioningSuspended {
		f.text = "It is suspended"
	}
	switch {
	case c.versioning == versioningOn && !expiresVersions:
		f.text += ", so the bucket keeps and bills the objects that weir deletes."
		f.remedy = "Use a bucket that has never had versioning, or add a lifecycle rule that expires all noncurrent " +
			"versions after a day and has ExpiredObjectDeleteMarker."
	case !expiresMarkers:
		f.text += ", so each of weir's deletes leaves a delete marker for ever. Millions of them slow down listings."
		f.remedy = "Use a bucket that has never had versioning, or add a lifecycle rule with ExpiredObjectDeleteMarker."
	default:
		f.grade = ok
		f.text += ", and lifecycle rules remove what weir's deletes leave."
	}
	if rulesErr != nil {
		f.text += "\nThe check cannot see whether a lifecycle rule already prevents that."
	}
	return f
}
