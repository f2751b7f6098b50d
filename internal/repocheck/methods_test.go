package repocheck

import (
	"go/ast"
	"go/types"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// methodsMax keeps any one type from collecting the jobs of several.
const methodsMax = 60

// allowedMethods pins the types that are over the limit, so that they cannot grow. Lower a number when a type shrinks.
var allowedMethods = map[string]int{
	"broker/group.machine":  74,
	"controller.Controller": 120,
	"fsck.checker":          92,
	"metadata.State":        224,
	"node.Node":             115,
	"sim.World":             99,
	"sim/cluster.run":       93,
	"sim/workload.Crowd":    77,
	"sim/workload.actor":    109,
	"stream.Engine":         147,
	"wal.Log":               98,
	"wal/objectwal.Log":     65,
}

func TestTypesStaySmall(t *testing.T) {
	methods := map[string]int{}
	for _, p := range loadTree(t).packages {
		for _, f := range p.files {
			if f.test || f.generated {
				continue
			}
			for _, decl := range f.ast.Decls {
				if fn, ok := decl.(*ast.FuncDecl); ok && fn.Recv != nil {
					name, _, _ := strings.Cut(types.ExprString(fn.Recv.List[0].Type), "[") // without type parameters
					methods[p.dir+"."+strings.TrimPrefix(name, "*")]++
				}
			}
		}
	}
	require.Contains(t, methods, "broker.Broker")
	for name, n := range methods {
		if limit := max(methodsMax, allowedMethods[name]); n > limit {
			t.Errorf("%s has %d methods, limit %d: give one of its jobs its own type", name, n, limit)
		}
	}
	for name := range allowedMethods {
		if methods[name] <= methodsMax {
			t.Errorf("%s is within the limit or gone: remove it from allowedMethods", name)
		}
	}
}
