package exchange

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/cluster"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

const (
	hostKind     = metadatapb.EntityKind_ENTITY_KIND_VHOST
	hostsMax     = 1024 // of one tenant
	hostBytesMax = 2 << 10
)

// VirtualHost is stored as JSON.
type VirtualHost struct {
	Name        string   `json:"name"`
	Description string   `json:"description,omitempty"`
	Tags        []string `json:"tags,omitempty"`
	// QueueType is the type of the queues that are declared without one.
	QueueType string `json:"queueType,omitempty"`
}

// Prefix returns the prefix of the names of the host's queues and exchanges; see queuedef.HostPrefix.
func (v VirtualHost) Prefix() string { return queuedef.HostPrefix(v.Name) }

func (v VirtualHost) encode() string {
	value, _ := json.Marshal(v) // it has only strings
	return string(value)
}

// Check returns why the virtual host cannot be stored.
func (v VirtualHost) Check() error {
	switch {
	case v.Name == "" || len(v.Name) > amqpwire.ShortMax || !utf8.ValidString(v.Name):
		return queuedef.Invalid("the name of a virtual host must be 1 to %d bytes of UTF-8", amqpwire.ShortMax)
	case !slices.Contains([]string{"", "classic", "quorum"}, v.QueueType):
		return queuedef.Invalid("the default queue type %.40q is not supported; use classic or quorum", v.QueueType)
	case len(v.encode()) > hostBytesMax:
		return queuedef.Invalid("the name, description and tags of a virtual host have at most %d bytes", hostBytesMax)
	}
	return nil
}

// Hosts are the virtual hosts of a tenant, or of the clients without one.
type Hosts struct {
	r     *Routes
	names tenant.Namespace
}

// Hosts returns the virtual hosts of a namespace.
func (r *Routes) Hosts(names tenant.Namespace) Hosts { return Hosts{r, names} }

func (h Hosts) entity(name string) string {
	return h.names.Add(cmp.Or(queuedef.HostPrefix(name), queuedef.DefaultHost))
}

// decodeHost decodes the settings of an entity. If the entity does not exist, the result has no name.
func decodeHost(configs []metadata.Config) (v VirtualHost) {
	if len(configs) > 0 {
		_ = json.Unmarshal([]byte(configs[0].Value), &v) // Put wrote it
	}
	return v
}

// Get returns a virtual host from this broker's metadata. Call Routes.Sync first to see every confirmed change.
func (h Hosts) Get(name string) (v VirtualHost, _ error) {
	h.r.cluster.Member.Meta.Read(func(s *metadata.State) { v = decodeHost(s.Entities().Get(hostKind, h.entity(name))) })
	if name == queuedef.DefaultHost {
		v.Name = name
	}
	if v.Name != name || name == "" {
		return VirtualHost{}, queuedef.NotFound("virtual host", name)
	}
	return v, nil
}

// List is Get for all, with DefaultHost first.
func (h Hosts) List() []VirtualHost {
	first, _ := h.Get(queuedef.DefaultHost) // it always exists
	list := []VirtualHost{first}
	h.r.cluster.Member.Meta.Read(func(s *metadata.State) {
		for _, name := range s.Entities().Names(hostKind) {
			if strings.HasPrefix(name, h.names.Add(queuedef.HostStart)) {
				list = append(list, decodeHost(s.Entities().Get(hostKind, name)))
			}
		}
	})
	return list
}

// Contents returns the stored names of the queues and exchanges with the prefix of a virtual host.
func (h Hosts) Contents(sc *host.Scope, name string) (queues, exchanges []string) {
	for _, q := range h.r.queues.List(sc, h.entity(name)) {
		queues = append(queues, q.Name)
	}
	for _, x := range h.r.exchanges.List(sc, h.entity(name)) {
		exchanges = append(exchanges, x.Name)
	}
	return queues, exchanges
}

// Put creates a virtual host, or replaces its settings.
func (h Hosts) Put(sc *host.Scope, v VirtualHost) (created bool, _ error) {
	if err := cmp.Or(v.Check(), h.r.Sync(sc)); err != nil {
		return false, err
	}
	_, missing := h.Get(v.Name)
	if missing != nil {
		if err := h.checkNew(sc, v.Name, 0); err != nil {
			return false, err
		}
	}
	sc, cancel := sc.Child(h.r.cluster.Now().Add(cluster.AdminTimeout))
	defer cancel()
	err := h.r.cluster.Admin.AlterEntities(sc, func(table *metadata.Entities) ([]*metadatapb.Entity, error) {
		if old := decodeHost(table.Get(hostKind, h.entity(v.Name))); old.Name != "" && old.Name != v.Name {
			return nil, errSamePrefix(old.Name)
		}
		configs := []metadata.Config{{Key: "vhost", Value: v.encode()}}
		return []*metadatapb.Entity{metadata.NewEntity(hostKind, h.entity(v.Name), configs)}, nil
	})
	return missing != nil, cluster.Translate(err)
}

func errSamePrefix(other string) error {
	return queuedef.Invalid("the virtual host %q has the same prefix; choose another name", other)
}

// count returns the number of virtual hosts, without DefaultHost.
func (h Hosts) count() (n int) {
	prefix := h.names.Add(queuedef.HostStart)
	h.r.cluster.Member.Meta.Read(func(s *metadata.State) {
		for _, name := range s.Entities().Names(hostKind) {
			if strings.HasPrefix(name, prefix) {
				n++
			}
		}
	})
	return n
}

// checkNew returns why a virtual host cannot be created, after planned others. It refuses one whose prefix existing
// queues or exchanges already have, because deleting the host would destroy them.
func (h Hosts) checkNew(sc *host.Scope, name string, planned int) error {
	if h.count()+planned >= hostsMax {
		return replica.Explain(queuedef.ErrLimit, fmt.Sprintf("the limit is %d virtual hosts; delete unused ones", hostsMax))
	}
	queues, exchanges := h.Contents(sc, name)
	if _, missing := h.Get(name); missing != nil && len(queues)+len(exchanges) > 0 {
		return replica.Explain(queuedef.ErrConflict, fmt.Sprintf(
			"queues or exchanges in / begin with %s; delete them, or choose another name", queuedef.HostPrefix(name)))
	}
	return nil
}

// Forget removes a virtual host, and leaves its Contents.
func (h Hosts) Forget(sc *host.Scope, name string) error {
	return h.r.storeEntities(sc, metadata.NewEntity(hostKind, h.entity(name), nil))
}

// HostWithPrefix returns the virtual host with a prefix, which includes that of its tenant. If none exists, the result
// has no name.
func (r *Routes) HostWithPrefix(prefix string) (v VirtualHost) {
	r.cluster.Member.Meta.Read(func(s *metadata.State) { v = decodeHost(s.Entities().Get(hostKind, prefix)) })
	return v
}
