package acl

import (
	"errors"
	"strings"
)

// Filter selects ACLs to describe or delete. Any and nil match everything.
type Filter struct {
	Type                  ResourceType
	Kind                  PatternType
	Name, Principal, Host *string
	Operation             Operation
	Permission            Permission
}

// Validate rejects unknown values, which would match nothing.
func (f *Filter) Validate() error {
	if f.Type < Any || f.Type > User || f.Kind < Any || f.Kind > Prefixed ||
		f.Operation < Any || f.Operation > TwoPhaseCommit || f.Permission < Any || f.Permission > Allow {
		return errors.New("the filter has an unknown resource type, pattern type, operation or permission type")
	}
	return nil
}

// Matches reports whether f selects b.
func (f *Filter) Matches(b *Binding) bool {
	return (f.Type == Any || f.Type == b.Type) && f.matchesName(b.Pattern) &&
		(f.Operation == Any || f.Operation == b.Operation) && (f.Permission == Any || f.Permission == b.Permission) &&
		(f.Principal == nil || *f.Principal == b.Principal) && (f.Host == nil || *f.Host == b.Host)
}

func (f *Filter) matchesName(p Pattern) bool {
	switch {
	case f.Kind != Match:
		return (f.Kind == Any || f.Kind == p.Kind) && (f.Name == nil || *f.Name == p.Name)
	case f.Name == nil:
		return true
	case p.Kind == Prefixed:
		return strings.HasPrefix(*f.Name, p.Name)
	}
	return p.Name == *f.Name || p.Name == Wildcard
}
