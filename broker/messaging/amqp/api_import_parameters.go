package amqp

import (
	"encoding/json"
	"slices"
)

// bookkeeping lists the global parameters that only describe the exporting cluster.
var bookkeeping = []string{"internal_cluster_id", "cluster_name", "cluster_tags", "imported_definition_hash_value"}

// parameterDefinition is a runtime parameter of RabbitMQ. A global one has only a name and a value.
type parameterDefinition struct {
	Component string          `json:"component"`
	VHost     string          `json:"vhost"`
	Name      string          `json:"name"`
	Value     json.RawMessage `json:"value"` // never show it: the URIs of shovels and federation have passwords
}

func checkGlobalParameter(d *parameterDefinition) error {
	if slices.Contains(bookkeeping, d.Name) {
		return nil
	}
	return precondition("weir has no such global parameter")
}

var errHostLimits = precondition("a virtual host has no limits; use those of a tenant")

func (p *importPlan) addParameter(d *parameterDefinition) error {
	switch d.Component {
	case operatorComponent:
		return p.policies.addOperatorPolicy(d)
	case "vhost-limits":
		if isEmptyJSON(d.Value) {
			return nil
		}
		return errHostLimits
	case "shovel":
		return precondition("weir runs no shovels; use a binding, or keep the shovel on a RabbitMQ node and point it at weir")
	}
	return precondition("weir has no component %.60q", d.Component)
}
