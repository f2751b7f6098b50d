package mqttsession

import (
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/tenant"
)

// Each visits the offline sessions, and then the others.
func (st *Store) Each(visit func(n tenant.Namespace, clientID string, s *Session)) {
	visitKey := func(key string) {
		n := tenant.Of(key)
		visit(n, strings.TrimPrefix(n.Strip(key), "\x00"), st.sessions[key]) // the inverse of Key
	}
	st.due.Ascend(func(d deadline) bool {
		visitKey(d.client)
		return true
	})
	var held []string
	for key, s := range st.sessions {
		if s.Holder != (Holder{}) {
			held = append(held, key)
		}
	}
	slices.Sort(held)
	for _, key := range held {
		visitKey(key)
	}
}
