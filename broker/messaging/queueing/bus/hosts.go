package bus

import (
	"cmp"
	"errors"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/exchange"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

// VirtualHost is exchange.VirtualHost.
type VirtualHost = exchange.VirtualHost

// Hosts is a Client's view of its tenant's virtual hosts. Convert the Client to obtain it. Delete works only for
// a Client that has not entered a virtual host.
//
// The ACL resource of a virtual host is queuedef.HostResource. Entering needs no permission, because each
// queue and exchange has its own.
type Hosts Client

func (h Hosts) stored() exchange.Hosts { return h.service.Routes().Hosts(h.client.Namespace) }

// Canonical returns the name under which a virtual host is stored. The name of the client's tenant is an alias of
// queuedef.DefaultHost.
func (h Hosts) Canonical(name string) string {
	if name != "" && name == h.client.Namespace.Name() {
		return queuedef.DefaultHost
	}
	return name
}

func (h Hosts) resource(name string) string {
	return h.client.Namespace.Add(queuedef.HostResource(name))
}

// Get returns a virtual host as this broker knows it. Routes.Sync makes that current.
func (h Hosts) Get(name string) (VirtualHost, error) { return h.stored().Get(h.Canonical(name)) }

// All is Get for every virtual host. Show the client only those that are Visible.
func (h Hosts) All() []VirtualHost { return h.stored().List() }

// Visible reports whether the client may describe a virtual host.
func (h Hosts) Visible(v VirtualHost) bool {
	return v.Name == queuedef.DefaultHost || Client(h).mayDescribe(h.resource(v.Name))
}

// Enter returns a Client whose names are those of a virtual host.
func (h Hosts) Enter(v VirtualHost) Client {
	h.hostName = v.Name
	h.hostPrefix = queuedef.HostPrefix(v.Name)
	return Client(h)
}

// DryRun returns a view for one task, in which Put, Client.Declare, Routes.Declare, Routes.Bind and Policies.Put only
// return why they would fail. Every other call takes effect.
func (h Hosts) DryRun() Hosts {
	h.dryRun = h.service.Routes().NewDryRun()
	return h
}

// Put creates a virtual host, or replaces its settings. It needs Create.
func (h Hosts) Put(sc *host.Scope, v VirtualHost) (created bool, _ error) {
	v.Name = h.Canonical(v.Name)
	if err := Client(h).beginCreation(sc, "PutVirtualHost", h.resource(v.Name)); err != nil {
		return false, err
	}
	if h.dryRun != nil {
		return false, Client(h).hide(h.dryRun.PutHost(sc, h.stored(), v))
	}
	created, err := h.stored().Put(sc, v)
	Client(h).logChange("PutVirtualHost", h.client.Namespace.Add(v.Name), "", err)
	return created, Client(h).hide(err)
}

// Delete removes a virtual host with its policies, exchanges and queues. It needs Delete on itself and on each exchange
// and queue. After a failure some may be gone, and the call can be repeated.
func (h Hosts) Delete(sc *host.Scope, name string) error {
	c := Client(h)
	if h.Canonical(name) == queuedef.DefaultHost {
		return replica.Explain(ErrInvalid, "the virtual host / cannot be deleted, because the other protocols share it")
	}
	if err := cmp.Or(c.begin(sc, "DeleteVirtualHost", acl.Delete, h.resource(name)), c.Routes().Sync(sc)); err != nil {
		return err
	}
	if _, err := h.Get(name); err != nil {
		return err
	}
	if err := h.empty(sc, name); err != nil {
		return err
	}
	err := h.stored().Forget(sc, name)
	c.logChange("DeleteVirtualHost", h.client.Namespace.Add(name), "", err)
	if err != nil {
		return err
	}
	return h.empty(sc, name) // its clients may have declared again meanwhile
}

func (h Hosts) empty(sc *host.Scope, name string) error {
	c := Client(h)
	queues, exchanges := h.stored().Contents(sc, name)
	for _, x := range exchanges {
		if err := c.Routes().Delete(sc, c.visible(x), false); err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
	}
	for _, q := range queues {
		if err := c.Delete(sc, c.visible(q)); err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
	}
	policies := h.Enter(VirtualHost{Name: name}).Policies()
	return policies.stored.DeleteAll(sc, policies.scope())
}
