package fsck

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// accessKeyFormat matches the id and the value of an access key, as docs/internals/format/users.md draws them.
var accessKeyFormat = regexp.MustCompile(`^WEIR[A-Z2-7]{20} [0-9]{1,18}$`)

// checkAccessKeys reports the access keys that no broker can have stored.
func checkAccessKeys(c *checker) {
	const userKind = metadatapb.EntityKind_ENTITY_KIND_USER
	seen := map[string]bool{}
	for _, user := range c.state.Entities().Names(userKind) {
		settings := c.state.Entities().Get(userKind, user)
		hasPassword := slices.ContainsFunc(settings, func(s metadata.Config) bool {
			return strings.HasPrefix(s.Key, "SCRAM-")
		})
		for _, setting := range settings {
			id, isKey := strings.CutPrefix(setting.Key, "access-key:")
			var what string
			switch {
			case !isKey:
				continue
			case !accessKeyFormat.MatchString(id + " " + setting.Value):
				what = "is malformed"
			case c.state.Level() < metadata.LevelRecovery:
				what = "was stored below feature level 6"
			case !hasPassword:
				what = "has outlived its user"
			case seen[id]:
				what = "also belongs to another user"
			}
			seen[id] = true
			if what != "" {
				c.find(Finding{Kind: State, Where: fmt.Sprintf("user %.100q", user),
					What: fmt.Sprintf("access key %.40q %s", id, what), Do: "delete it with weir user key delete"})
			}
		}
	}
}
