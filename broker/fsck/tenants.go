package fsck

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// The entities of tenants as docs/internals/format/tenants.md draws them, each as its name and its settings on lines.
var (
	tenantFormat = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,31}\n` +
		`(((producer|consumer)_byte_rate|request_percentage|max_(partitions|groups|connections|storage_bytes))=[1-9]\d*\n)*` +
		`state=(active|deleted)\n$`)
	tenantUserFormat = regexp.MustCompile(`(?s)^User:.+\naccess=(?:full|acls)\ntenant=([a-z0-9-]+)\n$`)
)

// checkTenants reports the tenants and their users that no broker can have stored.
func checkTenants(c *checker) {
	const kind = metadatapb.EntityKind_ENTITY_KIND_TENANT
	entities := c.state.Entities()
	for _, name := range entities.Names(kind) {
		var lines strings.Builder
		lines.WriteString(name + "\n")
		for _, setting := range entities.Get(kind, name) {
			lines.WriteString(setting.Key + "=" + setting.Value + "\n")
		}
		what := "is malformed"
		switch user := tenantUserFormat.FindStringSubmatch(lines.String()); {
		case tenantFormat.MatchString(lines.String()), user != nil && entities.Get(kind, user[1]) != nil:
			continue
		case user != nil:
			what = "belongs to the unknown tenant " + user[1]
		}
		c.find(Finding{
			Kind: State, Where: fmt.Sprintf("tenant entity %.100q", name), What: what,
			Do: "store it again with weir tenant alter or weir tenant add-user",
		})
	}
}
