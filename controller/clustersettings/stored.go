package clustersettings

import (
	"strconv"
	"strings"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

const kind = metadatapb.EntityKind_ENTITY_KIND_CLUSTER

func rowName(node int32) string { return metadata.NodeFlagsPrefix + strconv.Itoa(int(node)) }

// rowNode returns the node whose flags an entity holds.
func rowNode(name string) (node int32, ok bool) {
	digits, ok := strings.CutPrefix(name, metadata.NodeFlagsPrefix)
	n, err := strconv.ParseInt(digits, 10, 32)
	return int32(n), ok && err == nil
}

// load returns the stored state. It is not Decided if there is none.
func load(t *metadata.Entities) State {
	values, restored := Flags(t.Get(kind, metadata.ClusterSettings)), Flags(t.Get(kind, metadata.RestoredSettings))
	s := State{Decided: len(values) > 0, Values: Defaults()}
	for id := range count {
		if n, ok := values.value(id); ok {
			s.Values[id] = n
		}
		_, s.Restored[id] = restored.value(id)
	}
	return s
}

// entities returns the stored form of a state. It has the defaults too, which a later release may change.
func (s State) entities() []*metadatapb.Entity {
	var values, restored Flags
	for id := range count {
		setting := Table[id]
		values = values.withNumber(setting.Flag, s.Values[id])
		if s.Restored[id] {
			restored = restored.withNumber(setting.Flag, s.Values[id])
		}
	}
	return []*metadatapb.Entity{
		metadata.NewEntity(kind, metadata.ClusterSettings, values),
		metadata.NewEntity(kind, metadata.RestoredSettings, restored),
	}
}
