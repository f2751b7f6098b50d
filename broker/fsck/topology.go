package fsck

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// topologyFormats are the entities of docs/internals/format/queues.md, each as its name and the keys of its settings.
var topologyFormats = []struct {
	kind   metadatapb.EntityKind
	what   string
	format *regexp.Regexp
}{
	{metadatapb.EntityKind_ENTITY_KIND_BINDING, "binding", regexp.MustCompile(
		`(?s)^[0-9a-f]{16} (([0-9a-f]{32} [\w-]* .*|[0-9a-f]{16} [\w-]* .*\nexchange)\nsource|` +
			`-  .+\nsource\nsubscription)$`)},
	{metadatapb.EntityKind_ENTITY_KIND_VHOST, "virtual host", regexp.MustCompile(
		`^(ns\.[a-z0-9-]+\.)?(/|vhost(-\w+)+--)\nvhost$`)},
	{metadatapb.EntityKind_ENTITY_KIND_POLICY, "policy", regexp.MustCompile(`(?s)^.+\npolicy$`)},
}

// checkTopology reports the bindings, virtual hosts and policies that no broker can have stored. A binding may outlast
// its ends.
func checkTopology(c *checker) {
	entities := c.state.Entities()
	for _, f := range topologyFormats {
		for _, name := range entities.Names(f.kind) {
			lines := []string{name}
			for _, setting := range entities.Get(f.kind, name) {
				lines = append(lines, setting.Key)
			}
			if !f.format.MatchString(strings.Join(lines, "\n")) {
				c.find(Finding{
					Kind: State, Where: fmt.Sprintf("%s entity %.100q", f.what, name), What: "is malformed",
					Do: "declare it again, or import the definitions",
				})
			}
		}
	}
}
