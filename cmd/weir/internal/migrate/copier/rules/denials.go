package rules

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type acl = kmsg.CreateACLsRequestCreation

// LostDenial returns an ACL of the source that denies reading a selected topic, that weir lacks, and that an ACL of
// weir contradicts.
func LostDenial(source, weir []acl, selected func(topic string) bool) (denial acl, lost bool) {
	for _, denial := range source {
		if !decidesReads(denial, kmsg.ACLPermissionTypeDeny) || namesOneTopic(denial) && !selected(denial.ResourceName) {
			continue
		}
		repeats := func(a acl) bool {
			return decidesReads(a, kmsg.ACLPermissionTypeDeny) && covers(a, denial) &&
				(a.Principal == denial.Principal || a.Principal == everyone) && (a.Host == denial.Host || a.Host == "*")
		}
		contradicts := func(a acl) bool {
			return decidesReads(a, kmsg.ACLPermissionTypeAllow) && (covers(a, denial) || covers(denial, a)) &&
				(a.Principal == denial.Principal || a.Principal == everyone || denial.Principal == everyone)
		}
		if slices.ContainsFunc(weir, contradicts) && !slices.ContainsFunc(weir, repeats) {
			return denial, true
		}
	}
	return acl{}, false
}

const everyone = "User:*"

func decidesReads(a acl, permission kmsg.ACLPermissionType) bool {
	return a.ResourceType == kmsg.ACLResourceTypeTopic && a.PermissionType == permission &&
		(a.Operation == kmsg.ACLOperationRead || a.Operation == kmsg.ACLOperationAll)
}

func namesOneTopic(a acl) bool {
	return a.ResourcePatternType == kmsg.ACLResourcePatternTypeLiteral && a.ResourceName != "*"
}

// covers reports whether outer matches every topic that inner matches.
func covers(outer, inner acl) bool {
	switch {
	case outer.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed:
		return strings.HasPrefix(inner.ResourceName, outer.ResourceName)
	case namesOneTopic(outer):
		return namesOneTopic(inner) && inner.ResourceName == outer.ResourceName
	}
	return true
}
