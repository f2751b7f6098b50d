package amqp

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strings"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
)

// tagList is a list of tags that may also be one JSON string, separated by commas.
type tagList []string

func (l *tagList) UnmarshalJSON(text []byte) error {
	const bytesMax = 16 << 10 // short tags take many times their size in memory
	if len(text) > bytesMax {
		return precondition("tags have at most %d bytes", bytesMax)
	}
	var joined string
	if json.Unmarshal(text, &joined) != nil {
		return json.Unmarshal(text, (*[]string)(l))
	}
	for tag := range strings.SplitSeq(joined, ",") {
		if strings.TrimSpace(tag) != "" {
			*l = append(*l, strings.TrimSpace(tag))
		}
	}
	return nil
}

type hostMetadata struct {
	Description string    `json:"description"`
	Tags        tagList   `json:"tags"`
	QueueType   string    `json:"default_queue_type,omitempty"`
	Protected   looseBool `json:"protected_from_deletion,omitempty"`
}

// hostDefinition is a virtual host as RabbitMQ exports it. Depending on the release, the metadata is at the top level
// or in Metadata.
type hostDefinition struct {
	Name string `json:"name"`
	hostMetadata
	Metadata hostMetadata    `json:"metadata"`
	Tracing  looseBool       `json:"tracing"`
	Limits   json.RawMessage `json:"limits"`
	// OldQueueType is an older spelling, which RabbitMQ still reads.
	OldQueueType string `json:"defaultqueuetype"`
}

func (d *hostDefinition) virtualHost() bus.VirtualHost {
	v := bus.VirtualHost{
		Name: d.Name, Description: cmp.Or(d.Description, d.Metadata.Description), Tags: d.Tags,
		QueueType: cmp.Or(d.QueueType, d.OldQueueType, d.Metadata.QueueType),
	}
	if len(v.Tags) == 0 {
		v.Tags = d.Metadata.Tags
	}
	if v.QueueType == "undefined" {
		v.QueueType = ""
	}
	return v
}

func (d *hostDefinition) check() error {
	if bool(d.Tracing || d.Protected || d.Metadata.Protected) || !isEmptyJSON(d.Limits) {
		return precondition("tracing, limits and deletion protection of virtual hosts are not supported")
	}
	return d.virtualHost().Check()
}

func isEmptyJSON(text []byte) bool {
	return len(bytes.Trim(text, "[]{} \t\r\n")) == 0 || string(text) == "null"
}

func hostRow(v bus.VirtualHost) object {
	m := hostMetadata{Description: v.Description, Tags: append(tagList{}, v.Tags...), QueueType: v.QueueType}
	return object{
		"name": v.Name, "description": m.Description, "tags": m.Tags, "metadata": m, "tracing": false,
		"default_queue_type": cmp.Or(v.QueueType, "classic"),
	}
}

func (inv *inventory) hostRows() (rows []object) {
	for _, v := range inv.hosts {
		rows = append(rows, hostRow(v))
	}
	return rows
}

func listHosts(k *apiCall) (any, error) {
	inv, err := k.inventory(false, nil)
	if err != nil {
		return nil, err
	}
	return k.list(inv.hostRows(), nil)
}

func getHost(k *apiCall) (any, error) {
	if !k.hosts.Visible(k.vhost) {
		return nil, wire.Errorf(wire.AccessRefused, "this needs Describe on the topic %s", queuedef.HostPrefix(k.vhost.Name))
	}
	return hostRow(k.vhost), nil
}

func putHost(k *apiCall) (any, error) {
	var d hostDefinition
	// Keep the default queue type unless the request sets one, because clients' declarations depend on it.
	if old, missing := k.hosts.Get(k.path["name"]); missing == nil {
		d.Metadata.QueueType = old.QueueType
	}
	err := k.decode(&d)
	d.Name = k.path["name"]
	if err := cmp.Or(err, d.check()); err != nil {
		return nil, err
	}
	return k.stored(k.hosts.Put(k.sc, d.virtualHost()))
}

func deleteHost(k *apiCall) (any, error) { return nil, k.hosts.Delete(k.sc, k.path["name"]) }
