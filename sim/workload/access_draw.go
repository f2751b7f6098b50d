package workload

import (
	"slices"

	"github.com/weirmq/weir/sim/check"
)

// drawACLs draws ACLs for the guarded names. One may be invalid.
func (k *accessClient) drawACLs(n int) (acls []check.ACL) {
	for range n {
		acls = append(acls, k.drawACL())
	}
	if n > 1 && k.oneIn(8) {
		acls[k.rng.IntN(n)].Name = ""
	}
	return acls
}

// firstACLs allow much on groups and transactional ids, or few requests would get as far as their topics.
func (k *accessClient) firstACLs() []check.ACL {
	acls := k.drawACLs(14)
	for _, resource := range []check.ResourceType{check.OnGroup, check.OnTransactionalID} {
		acls = append(acls, check.ACL{
			Resource: resource, Pattern: check.PatternPrefixed, Name: "guarded-", Host: "*", Permission: check.Allow,
			Principal: "User:" + pick(k.rng, restrictedUsers...), Operation: check.MayAll,
		})
	}
	return acls
}

func (k *accessClient) drawACL() check.ACL {
	b := check.ACL{
		Resource: pick(k.rng, check.OnTopic, check.OnTopic, check.OnTopic, check.OnGroup, check.OnGroup, check.OnCluster,
			check.OnCluster, check.OnTransactionalID),
		Pattern: check.PatternLiteral, Name: pick(k.rng, guardedName, meteredName, "*", "*", "guarded-"),
		Principal:  "User:" + pick(k.rng, "alice", bootstrapUser, "*"),
		Host:       pick(k.rng, "*", "*", "*", "*", "*", coreClients, coreClients, adminMachine),
		Permission: pick(k.rng, check.Allow, check.Allow, check.Allow, check.Allow, check.Deny),
		Operation:  check.MayAll,
	}
	if !k.oneIn(5) {
		b.Operation = pick(k.rng, check.ResourceOperations[b.Resource]...)
	}
	switch {
	case b.Resource == check.OnCluster:
		b.Name = check.ClusterResource
	case k.oneIn(2):
		b.Pattern, b.Name = check.PatternPrefixed, pick(k.rng, "g", "guarded-", guardedName, meteredName, "*")
	case b.Resource == check.OnTransactionalID && b.Name == "*" && b.Principal == "User:*":
		b.Permission = check.Allow // or it would hide the marker of settle
	}
	if len(k.acls) > 0 && k.oneIn(6) { // an ACL that exists, or differs from one only in its host
		host := b.Host
		b = pick(k.rng, k.acls...)
		b.Host = pick(k.rng, b.Host, host)
	}
	return b
}

// drawACLFilter widens an ACL that probably exists. It keeps the name, so it never matches the marker of settle.
func (k *accessClient) drawACLFilter() check.AccessFilter {
	f := k.drawACL()
	if len(k.acls) > 0 {
		f = pick(k.rng, k.acls...)
	}
	if k.oneIn(4) {
		f.Pattern = 0
	} else if k.oneIn(3) {
		f.Pattern, f.Name = check.PatternMatch, pick(k.rng, guardedName, meteredName, f.Name)
	}
	f.Resource = pick(k.rng, f.Resource, f.Resource, 0)
	f.Principal = pick(k.rng, f.Principal, f.Principal, "")
	f.Host = pick(k.rng, f.Host, "")
	f.Operation = pick(k.rng, f.Operation, f.Operation, 0)
	f.Permission = pick(k.rng, f.Permission, 0)
	return check.AccessFilter{AccessKey: check.AccessKey{Table: check.ACLs, ACL: f}}
}

// drawFilter draws a filter to describe with, which in half of the cases selects the whole table.
func (k *accessClient) drawFilter(table check.AccessTable) check.AccessFilter {
	f := check.AccessFilter{AccessKey: check.AccessKey{Table: table}}
	switch {
	case k.oneIn(2):
	case table == check.ACLs:
		f = k.drawACLFilter()
		f.ACL.Name = pick(k.rng, f.ACL.Name, f.ACL.Name, "")
	case table == check.Users:
		f.User = pick(k.rng, restrictedUsers...)
	default:
		f.User = pick(k.rng, "", check.AnyEntity, check.DefaultEntity, pick(k.rng, meteredUsers...))
		f.ClientID = pick(k.rng, "", check.AnyEntity, check.DefaultEntity, pick(k.rng, meteredClientIDs...))
		f.Strict = k.oneIn(2)
	}
	return f
}

// drawCredentials draws changes to the credentials of one or both restricted users. One may be invalid.
func (k *accessClient) drawCredentials() (users [][]check.AccessEntry) {
	some := func(both []string) []string { return pick(k.rng, both, both[:1], both[1:]) }
	for _, user := range some(restrictedUsers) {
		var credentials []check.AccessEntry
		for _, mechanism := range some(scramMechanisms) {
			credentials = append(credentials, k.drawCredential(user, mechanism))
		}
		if k.oneIn(12) {
			credentials[len(credentials)-1].Value = -1
		}
		users = append(users, credentials)
	}
	return users
}

func (k *accessClient) drawCredential(user, mechanism string) check.AccessEntry {
	password := k.rng.IntN(check.BootstrapPassword) // 0 deletes the credential
	return check.AccessEntry{AccessKey: credentialKey(user, mechanism), Value: float64(password)}
}

// drawQuotas draws changes to the quotas of at most n entities. One may be invalid.
func (k *accessClient) drawQuotas(n int) (entities [][]check.AccessEntry) {
	for range n {
		user := pick(k.rng, "", check.DefaultEntity, pick(k.rng, meteredUsers...))
		id := pick(k.rng, check.DefaultEntity, pick(k.rng, meteredClientIDs...))
		if user != "" && k.oneIn(3) {
			id = ""
		}
		same := func(e []check.AccessEntry) bool { return e[0].User == user && e[0].ClientID == id }
		if slices.ContainsFunc(entities, same) {
			continue
		}
		rates := []check.AccessEntry{
			k.drawRate(user, id, check.ProducerByteRate), k.drawRate(user, id, check.ConsumerByteRate),
		}
		rates = pick(k.rng, rates, rates, rates[:1], rates[1:])
		if k.oneIn(2) {
			rates = append(rates, k.drawRate(user, id, check.RequestPercentage))
		}
		if len(rates) > 1 && k.oneIn(12) {
			rates[1].Value = -1
		}
		entities = append(entities, rates)
	}
	return entities
}

// drawRate draws a rate at which a metered request uses up one to three seconds, or 0 to remove the quota.
func (k *accessClient) drawRate(user, clientID, quota string) check.AccessEntry {
	rate := pick[float64](k.rng, 0, 0, 400, 500, 640, 800)
	if quota == check.RequestPercentage {
		rate = pick(k.rng, 0, 0, 0, 0.003, 0.004)
	}
	return quotaEntry(user, clientID, quota, rate)
}
