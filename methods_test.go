package weir_test

import (
	"go/ast"
	"go/types"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// brokerMethodsMax keeps any one type from collecting the jobs of the broker's parts.
const brokerMethodsMax = 60

// allowedMethods pins the types that are over the limit, so that they cannot grow.
var allowedMethods = map[string]int{"broker/group.machine": 74}

func TestBrokerTypesStaySmall(t *testing.T) {
	methods := map[string]int{}
	for _, p := range loadTree(t).packages {
		for _, f := range p.files {
			if f.test || !within(p.dir, "broker") {
				continue
			}
			for _, decl := range f.ast.Decls {
				if fn, ok := decl.(*ast.FuncDecl); ok && fn.Recv != nil {
					methods[p.dir+"."+strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*")]++
				}
			}
		}
	}
	require.Contains(t, methods, "broker.Broker")
	for name, n := range methods {
		if n > max(brokerMethodsMax, allowedMethods[name]) {
			t.Errorf("%s has %d methods, limit %d: give one of its jobs its own type", name, n, brokerMethodsMax)
		}
	}
}
