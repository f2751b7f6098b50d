package access

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

const (
	// ACLChangesMax bounds the ACLs that one request creates or deletes, as in Kafka.
	ACLChangesMax = 10_000
	// aclCommandBytes is the size at which a change continues in another metadata command.
	aclCommandBytes = 512 << 10
)

// ACLChange creates or deletes ACLs for one request. BeginChange returns it once the request may proceed.
type ACLChange struct {
	Stored []acl.Binding // as of the controllers' latest acknowledgement; read-only
	acls   *ACLs
	by     *Client
}

// BeginChange catches up with the controllers, or returns why a request with so many ACLs or filters cannot proceed.
// It does not authorize the client.
func (a *ACLs) BeginChange(sc *host.Scope, by *Client, elements int) (*ACLChange, error) {
	stale := a.deps.Topics.CatchUp(sc) != nil
	stored, err := a.List()
	switch {
	case err != nil:
		return nil, err
	case elements > ACLChangesMax:
		return nil, replica.Explain(replica.ErrPolicy,
			fmt.Sprintf("a request may have at most %d ACLs or filters", ACLChangesMax))
	case stale:
		return nil, replica.Explain(replica.ErrTimeout, "the controllers did not respond; nothing was changed")
	}
	return &ACLChange{Stored: stored, acls: a, by: by}, nil
}

// needsConfirmation reports whether b grants more now than when its MQTT wildcards and variables were plain text. If an
// earlier release stored such an ACL, they take effect only after an operator creates it again.
func needsConfirmation(b acl.Binding) bool { return b.Permission == acl.Allow && b.IsTemplate() }

// storedForm returns the settings of a new ACL's entity (docs/internals/format/acls.md).
func storedForm(b acl.Binding) []metadata.Config {
	switch {
	case needsConfirmation(b):
		return formOfVersion("2")
	case b.DependsOnTypedNames():
		return formOfVersion("3")
	}
	return formOfVersion("1")
}

func formOfVersion(v string) []metadata.Config { return []metadata.Config{{Key: "v", Value: v}} }

// formToStore returns the settings with which b is stored now. If b is a prefix that may match stored names and exists
// already, it keeps its version: scripts create their ACLs again and again, and that must not change what a grant or a
// denial matches.
func (a *ACLs) formToStore(b acl.Binding) (form []metadata.Config) {
	if b.MayPrefixStoredName() {
		a.deps.Member.Meta.Read(func(s *metadata.State) { form = s.Entities().Get(aclKind, b.Encode()) })
	}
	if len(form) > 0 {
		return form
	}
	return storedForm(b)
}

// Validate explains why an ACL cannot be created.
func (a *ACLs) Validate(b acl.Binding) error {
	return cmp.Or(b.Validate(), b.ValidateWildcards())
}

// Create stores valid ACLs. A large change takes several commands, so denials are stored first: no grant takes effect
// without the denials that limit it.
func (c *ACLChange) Create(sc *host.Scope, bindings []acl.Binding) error {
	return c.store(sc, denialsFirst(bindings), c.acls.formToStore, "CreateACL")
}

// Delete removes ACLs, denials last.
func (c *ACLChange) Delete(sc *host.Scope, bindings []acl.Binding) error {
	bindings = denialsFirst(bindings)
	slices.Reverse(bindings)
	return c.store(sc, bindings, func(acl.Binding) []metadata.Config { return nil }, "DeleteACL")
}

// denialsFirst returns bindings without repetitions, with every Deny before any Allow.
func denialsFirst(bindings []acl.Binding) (list []acl.Binding) {
	seen := make(map[acl.Binding]bool, len(bindings))
	for _, b := range bindings {
		if !seen[b] {
			seen[b] = true
			list = append(list, b)
		}
	}
	slices.SortStableFunc(list, func(a, b acl.Binding) int { return cmp.Compare(a.Permission, b.Permission) })
	return list
}

func (c *ACLChange) store(
	sc *host.Scope, bindings []acl.Binding, settings func(acl.Binding) []metadata.Config, action string,
) error {
	defer c.acls.refresh()
	deps := &c.acls.deps
	for done := 0; done < len(bindings); {
		var entities []*metadatapb.Entity
		for size := 0; size < aclCommandBytes && done+len(entities) < len(bindings); {
			b := bindings[done+len(entities)]
			name := b.Encode()
			entities = append(entities, metadata.NewEntity(aclKind, name, settings(b)))
			size += len(name)
		}
		plan := func(*metadata.Entities) ([]*metadatapb.Entity, error) { return entities, nil }
		err := deps.Admin.AlterEntities(sc, plan)
		for _, b := range bindings[done:][:len(entities)] {
			c.by.LogChange(Change{Action: action, Name: b.Name, Detail: b.String()}, err)
		}
		if err != nil {
			return err
		}
		done += len(entities)
	}
	return nil
}
