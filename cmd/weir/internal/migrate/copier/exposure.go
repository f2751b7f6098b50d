package copier

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

// allowUnmatched is the broker setting that opens every resource that no ACL matches.
const allowUnmatched = "allow.everyone.if.no.acl.found"

// CheckExposure returns an error if a copy could be read by users whom the source keeps out. A topic is readable from
// its first copied record, so call it before Run. copiesACLs says that CopyACLs comes between the two.
func (im *Importer) CheckExposure(ctx context.Context, copiesACLs bool) error {
	// An authorizer without any ACL denies everyone, and a source that does not show its ACLs may have any.
	theirs, sourceErr := im.Source.ACLs(ctx)
	if errors.Is(sourceErr, kerr.SecurityDisabled) {
		return nil
	}
	ours, weirErr := im.Weir.ACLs(ctx)
	if errors.Is(weirErr, kerr.SecurityDisabled) {
		return exposure(sourceErr, "weir enforces no ACLs; start its brokers with --acls, and copy the ACLs with run --acls")
	}
	if reason := im.whyOpenByDefault(ctx); reason != "" {
		return exposure(sourceErr, reason)
	}
	if denial, lost := rules.LostDenial(theirs, ours, im.Topics.has); lost && !copiesACLs {
		return exposure(nil, fmt.Sprintf("the source denies %q to read the topic %q, and an ACL of weir allows it; "+
			"copy the ACLs with run --acls", denial.Principal, denial.ResourceName))
	}
	return nil
}

// whyOpenByDefault returns "" if weir denies access to a topic that no ACL matches.
func (im *Importer) whyOpenByDefault(ctx context.Context) string {
	// The first question needs no permission. Only a user who may see any topic has to ask the second.
	if im.Weir.DeniesUnknownTopic(ctx) {
		return ""
	}
	settings, err := im.Weir.BrokerSettings(ctx)
	switch value := settings[allowUnmatched].Value; {
	case err != nil:
		return fmt.Sprintf("weir may allow everyone where no ACL matches (%v); allow DescribeConfigs on its cluster", err)
	case value == "":
		return "weir's brokers do not tell whether they allow everyone where no ACL matches; upgrade them"
	case value != "false":
		return "weir allows everyone where no ACL matches; start its brokers without --acl-allow-if-no-acl"
	}
	return ""
}

func exposure(sourceErr error, reason string) error {
	const risk = "users may read on weir what the source's ACLs deny them"
	if sourceErr != nil {
		return fmt.Errorf("%s (%w): %s", risk, sourceErr, reason)
	}
	return fmt.Errorf("%s: %s", risk, reason)
}
