package commandsite

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
)

const (
	bodyField     = "body"
	alterEntities = "alter_entities"
)

// Begin is callsite.Begin for the proposal of cmd. With a fault, it also returns a copy of cmd for a late proposal.
func Begin(h host.Host, cmd *metadatapb.Command) (callsite.Fault, *metadatapb.Command) {
	injector, ok := h.(callsite.Injector)
	if !ok || cmd.GetBody() == nil {
		return callsite.Fault{}, nil
	}
	f := injector.InternalCall(siteOf(cmd))
	if f.Effect == callsite.None {
		return f, nil
	}
	clone, err := metadata.DecodeCommand(metadata.EncodeCommand(cmd))
	if err != nil {
		return callsite.Fault{}, nil // the real call reports it
	}
	return f, clone
}

func siteOf(cmd *metadatapb.Command) callsite.Site {
	if entities := cmd.GetAlterEntities().GetEntities(); len(entities) > 0 {
		return entitySite(entities[0].GetKind())
	}
	message := cmd.ProtoReflect()
	return named(string(message.WhichOneof(message.Descriptor().Oneofs().ByName(bodyField)).Name()))
}

func entitySite(kind metadatapb.EntityKind) callsite.Site {
	return named("alter_" + strings.ToLower(strings.TrimPrefix(kind.String(), "ENTITY_KIND_")))
}

func named(command string) callsite.Site {
	return callsite.Site("propose." + strings.ReplaceAll(command, "_", "-"))
}

// Sites lists the sites of all commands.
func Sites() (sites []callsite.Site) {
	commands := (&metadatapb.Command{}).ProtoReflect().Descriptor().Oneofs().ByName(bodyField).Fields()
	for i := range commands.Len() {
		if name := string(commands.Get(i).Name()); name != alterEntities {
			sites = append(sites, named(name))
		}
	}
	for _, number := range slices.Sorted(maps.Keys(metadatapb.EntityKind_name)) {
		if kind := metadatapb.EntityKind(number); kind != metadatapb.EntityKind_ENTITY_KIND_NONE {
			sites = append(sites, entitySite(kind))
		}
	}
	return sites
}
