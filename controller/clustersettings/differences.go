package clustersettings

import (
	"fmt"
	"slices"
	"strings"
)

// namedMax bounds the nodes that a message lists.
const namedMax = 8

// differences describes where a node's flags disagree with the cluster, or returns "". It gives no advice: either side
// may be the mistake, and one of the two repairs deletes data.
func differences(s State, own Flags, nodes []Node) string {
	var list []string
	for id := range count {
		if text := s.difference(id, own, nodes); text != "" {
			list = append(list, text)
		}
	}
	for _, name := range slices.Concat(brokerFlags, controllerFlags) {
		role := keyController
		if slices.Contains(brokerFlags, name) {
			role = keyBroker
		}
		if others := outnumbering(name, role, own, nodes); len(others) > 0 {
			list = append(list, fmt.Sprintf("--%s differs from %s, and each node uses its own", name, describe(others)))
		}
	}
	if len(list) == 0 {
		return ""
	}
	return strings.Join(list, "; ") + "; see Shared settings in docs/operate/configuration.md"
}

func (s State) difference(id ID, own Flags, nodes []Node) string {
	setting := Table[id]
	value, given := own.value(id)
	if !given {
		if own.controllerOnly() || s.Restored[id] || !s.Decided && s.Values[id] == Unlimited {
			return ""
		}
		value = setting.Default
	}
	if value == s.Values[id] {
		return ""
	}
	text := fmt.Sprintf("--%s is %s on this node, which follows the cluster's %s", setting.Flag, setting.Format(value),
		setting.Format(s.Values[id]))
	var others []Node
	for _, v := range s.votes(id, nodes) {
		if v.value != value && !slices.Equal(v.node.Flags, own) {
			others = append(others, *v.node)
		}
	}
	switch {
	case len(others) > 0:
		return fmt.Sprintf("%s because of %s", text, describe(others))
	case !given:
		return text + " because omitting the flag never deletes more"
	}
	return text
}

// outnumbering returns the running nodes with a role whose value of the flag name differs from own's. It returns nil if
// own lacks the role, or if more such nodes agree with own than differ.
func outnumbering(name, role string, own Flags, nodes []Node) (others []Node) {
	if own.text(role) == "" {
		return nil
	}
	same := 0
	for _, n := range nodes {
		switch {
		case n.Down > 0 || n.Flags.text(role) == "":
		case n.Flags.text(name) == own.text(name):
			same++
		default:
			others = append(others, n)
		}
	}
	if same > len(others) {
		return nil
	}
	return others
}

func describe(nodes []Node) string {
	var names []string
	for _, n := range nodes[:min(len(nodes), namedMax)] {
		name := fmt.Sprint("node ", n.ID)
		if n.Down > 0 {
			name += " (down)"
		}
		names = append(names, name)
	}
	if len(nodes) > namedMax {
		names = append(names, fmt.Sprintf("%d more", len(nodes)-namedMax))
	}
	return strings.Join(names, ", ")
}
