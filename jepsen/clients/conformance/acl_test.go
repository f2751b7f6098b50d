//go:build integration && kafka

package conformance

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	scenarios[kmsg.DescribeACLs] = func(r *run) { r.ask("no authorizer", describeACLs()) }
	scenarios[kmsg.CreateACLs] = func(r *run) { r.ask("no authorizer", createACLs("allow read topic t")) }
	scenarios[kmsg.DeleteACLs] = func(r *run) { r.ask("no authorizer", deleteACLs(nil)) }
	toolClasses["acls"] = "AclCommand"
}

// createACLs takes ACLs in the form "[PRINCIPAL] PERMISSION OPERATION TYPE NAME [HOST]". The default principal is
// alice, and a name that ends with - is a prefix.
func createACLs(list ...string) *kmsg.CreateACLsRequest {
	req := &kmsg.CreateACLsRequest{Version: 3}
	for _, text := range list {
		words := append(strings.Fields(text), "*")
		if words[0] == "allow" || words[0] == "deny" {
			words = slices.Insert(words, 0, "User:alice")
		}
		c := kmsg.CreateACLsRequestCreation{
			Principal: words[0], ResourceName: words[4], Host: words[5],
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		}
		c.PermissionType, _ = kmsg.ParseACLPermissionType(words[1]) // a typo is UNKNOWN, which both brokers refuse
		c.Operation, _ = kmsg.ParseACLOperation(words[2])
		c.ResourceType, _ = kmsg.ParseACLResourceType(words[3])
		if strings.HasSuffix(c.ResourceName, "-") {
			c.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
		}
		req.Creations = append(req.Creations, c)
	}
	return req
}

func describeACLs() *kmsg.DescribeACLsRequest {
	return &kmsg.DescribeACLsRequest{Version: 3, ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}
}

func deleteACLs(principal *string) *kmsg.DeleteACLsRequest {
	return &kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{
		{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1, Principal: principal},
	}}
}

// aclSets returns the ACLs to compare under, by name.
func aclSets() map[string][]string {
	sets := map[string][]string{
		"none": nil,
		"everything": {
			"allow all topic *", "allow all group *", "allow all transactionalid *", "allow all cluster kafka-cluster",
		},
		"no topics": {"allow all group *", "allow all transactionalid *"},
		"no groups": {"allow all topic *", "allow all transactionalid *"},
		"deny wins": {
			"User:* allow all topic *", "deny all topic other-", "deny read topic app-t", "allow all group app-",
			"User:* deny describe group app-g", "allow write transactionalid *", "deny write transactionalid app-x",
		},
		"write denied everywhere": {"allow write topic app-t", "allow write topic app-x-", "deny write topic app-"},
		"hosts": {
			"allow all topic app-t 127.0.0.1", "allow all topic other-t 192.0.2.1", "allow all group * 127.0.0.1",
			"deny all group app-g 192.0.2.1", "User:bob allow all cluster kafka-cluster",
		},
		"networks": {"allow all topic app-t 127.0.0.0/8", "allow all topic other-t 192.0.2.0/24"},
	}
	for _, op := range strings.Fields("read write create delete alter describe describeconfigs alterconfigs") {
		sets[op] = []string{
			"allow " + op + " topic app-", "allow " + op + " group app-", "allow " + op + " transactionalid app-",
		}
		sets["topics "+op] = append([]string{"allow " + op + " topic app-"}, sets["no topics"]...)
	}
	const onCluster = "create delete alter describe describeconfigs alterconfigs clusteraction idempotentwrite"
	for _, op := range strings.Fields(onCluster) {
		sets["cluster "+op] = []string{"allow " + op + " cluster kafka-cluster"}
	}
	return sets
}

// aclPair is Kafka and weir with ACLs. The run's connections are anonymous, which is the super user.
type aclPair struct {
	*run
	alice [2]*broker // at Kafka and at weir
}

func startACLPair(t *testing.T, allowIfNoACL bool) aclPair {
	weirSASL, kafkaSASL, kafkaAddr, controller := freeAddr(t), freeAddr(t), freeAddr(t), freeAddr(t)
	weirServer, weirAddr := startWeir(t, "--acls", "--acl-super-users", "User:ANONYMOUS",
		fmt.Sprint("--acl-allow-if-no-acl=", allowIfNoACL), "--listener", "SASL_PLAINTEXT://"+weirSASL+"?mechanisms=PLAIN",
		"--sasl-bootstrap-user", "alice", "--sasl-bootstrap-password-file", tempFile(t, alicePassword))
	kafkaServer, _, logDir := startKafka(t, smallJVM,
		fmt.Sprintf("listeners=PLAINTEXT://%s,SASL_PLAINTEXT://%s,CONTROLLER://%s", kafkaAddr, kafkaSASL, controller),
		"controller.quorum.voters=1@"+controller, "sasl.enabled.mechanisms=PLAIN", "super.users=User:ANONYMOUS",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule "+
			`required user_alice="`+alicePassword+`";`, fmt.Sprint("allow.everyone.if.no.acl.found=", allowIfNoACL),
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	p := aclPair{run: &run{t: t, pair: &pair{
		kafka: connect(t, kafkaServer, kafkaAddr, logDir), weir: connect(t, weirServer, weirAddr, "/weir"),
		kafkaProcess: kafkaServer.Process, matched: map[string]bool{},
	}}}
	kafka, weir := *p.kafka, *p.weir
	kafka.addr, kafka.conn, weir.addr, weir.conn = kafkaSASL, nil, weirSASL, nil
	p.alice = [2]*broker{&kafka, &weir}
	t.Cleanup(kafka.close)
	t.Cleanup(weir.close)
	p.prepare()
	p.topic("app-t", 1)
	p.topic("other-t", 1)
	return p
}

const alicePassword = "alice-test-password"

// both sends a request as the super user, without comparing the responses.
func (p aclPair) both(req kmsg.Request) {
	_, newest := p.versions(kmsg.Key(req.Key()))
	req.SetVersion(newest)
	p.kafka.ask(p.t, req, 0)
	p.weir.ask(p.t, req, 0)
}

// install replaces all ACLs, and restores the resources that probes delete or that expire.
func (p aclPair) install(acls []string) {
	p.both(deleteACLs(nil))
	if len(acls) > 0 {
		p.ask("setup", createACLs(acls...))
	}
	p.both(createTopics(newTopic("app-doomed", 1), newTopic("other-doomed", 1), newTopic("app-victim", 1)))
	p.settle()
	for _, owner := range probedOwners {
		for _, topic := range probedTopics[:2] {
			p.both(commit(owner+"-g", topic, 0, 0))
		}
		idle := filler{probedTopics[:2], owner}.request(kmsg.AlterShareGroupOffsets).(*kmsg.AlterShareGroupOffsetsRequest)
		idle.GroupID = owner + "-idle"
		p.both(idle)
		p.awaitMembers(owner)
	}
}

// awaitMembers gives the owner a consumer group and a share group whose member is assigned both topics.
func (p aclPair) awaitMembers(owner string) {
	for _, b := range []*broker{p.kafka, p.weir} {
		consumer := &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: owner + "-cg", MemberID: firstWorker, RebalanceTimeoutMillis: 60000,
			SubscribedTopicNames: probedTopics[:2], Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		p.await(func() bool {
			resp := b.ask(p.t, consumer, 0).(*kmsg.ConsumerGroupHeartbeatResponse)
			consumer.MemberEpoch = resp.MemberEpoch
			return resp.Assignment != nil && len(resp.Assignment.Topics) == 2
		})
		sharer := &kmsg.ShareGroupHeartbeatRequest{
			Version: 1, GroupID: owner + "-sg", MemberID: firstWorker, SubscribedTopicNames: probedTopics[:2],
		}
		p.await(func() bool {
			resp := b.ask(p.t, sharer, 0).(*kmsg.ShareGroupHeartbeatResponse)
			sharer.MemberEpoch = resp.MemberEpoch
			return resp.Assignment != nil && len(resp.Assignment.TopicPartitions) == 2
		})
	}
}

func (p aclPair) askAsAlice(b *broker, req kmsg.Request, listing bool) []string {
	if b.conn == nil {
		b.ask(p.t, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"}, 0)
		b.ask(p.t, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00alice\x00" + alicePassword)}, 0)
	}
	return decisions("", reflect.ValueOf(b.ask(p.t, req, 0)), listing)
}

// compare sends the probes of every API at its oldest and newest version, or at all. It returns the number of probes,
// and of those that Kafka restricted.
func (p aclPair) compare(allVersions bool) (probes, restricted int) {
	for _, k := range slices.Sorted(maps.Keys(p.weir.versions)) {
		key := kmsg.Key(k)
		oldest, newest := p.versions(key)
		for version := newest; version >= oldest && key != kmsg.SASLHandshake && key != kmsg.SASLAuthenticate; version-- {
			lastForClients := key == kmsg.AddPartitionsToTxn && version == 3
			if !allVersions && version != oldest && version != newest && !lastForClients {
				continue
			}
			p.steps++
			for _, probe := range probesOf(key, p.steps) {
				var since int16 // a name such as "v12 by id" has the first version of the probe
				if _, _ = fmt.Sscanf(probe.name, "v%d", &since); version < since {
					continue
				}
				probe.req.SetVersion(version)
				listing := strings.HasPrefix(probe.name, "list ")
				want, got := p.askAsAlice(p.alice[0], probe.req, listing), p.askAsAlice(p.alice[1], probe.req, listing)
				if !slices.Equal(want, got) {
					p.t.Errorf("%s v%d (%s): kafka %q, weir %q", key.Name(), version, probe.name, want, got)
				}
				probes, restricted = probes+1, restricted+min(len(want), 1)
			}
		}
	}
	return probes, restricted
}

func (p aclPair) compareUnder(t *testing.T, sets map[string][]string) {
	for _, owner := range probedOwners {
		x := p.producer(owner + "-x")
		p.askAt("setup", 3, x.add("app-t", 0))
		p.askAt("setup", 3, x.add("other-t", 0))
	}
	var probes, restricted int
	for _, name := range slices.Sorted(maps.Keys(sets)) {
		t.Run(name, func(t *testing.T) {
			p.t = t
			p.install(sets[name])
			n, m := p.compare(name == "none" || name == "deny wins")
			probes, restricted = probes+n, restricted+m
		})
	}
	p.t = t
	t.Logf("compared %d responses under %d sets of ACLs; %d had a denial, a listing or authorized operations",
		probes, len(sets), restricted)
}

func TestACLs(t *testing.T) {
	p := startACLPair(t, false)
	p.compareUnder(t, aclSets())
	t.Run("management", func(t *testing.T) {
		p.t = t
		manageACLs(p)
	})
	t.Run("kafka-acls", func(t *testing.T) {
		k := startTools(t)
		k.t, k.addr = t, p.weir.addr
		k.succeeds("acls --add --allow-principal User:bob --producer --topic orders --transactional-id tx", "Adding ACLs")
		k.succeeds("acls --add --deny-principal User:bob --deny-host 192.0.2.1 --operation Read --topic ord "+
			"--resource-pattern-type prefixed", "Adding ACLs")
		k.succeeds("acls --list --topic orders", `name=orders.*principal=User:bob, host=\*, operation=WRITE`)
		k.succeeds("acls --list --topic orders --resource-pattern-type match", `host=192.0.2.1, operation=READ`)
		k.succeeds("acls --remove --force --topic orders --resource-pattern-type match", "")
		k.succeeds("acls --list --principal User:bob --topic orders --resource-pattern-type match", "User:bob`$")
		k.succeeds("acls --list --transactional-id tx", "operation=WRITE")
	})
}

func TestACLsThatAllowEveryoneIfNoneIsFound(t *testing.T) {
	startACLPair(t, true).compareUnder(t, map[string][]string{
		"nothing":      nil,
		"someone else": {"User:bob allow read topic app-", "User:bob deny read group other-g", "allow read group app-"},
		"wildcard":     {"User:bob allow read topic *", "User:bob allow alter cluster kafka-cluster"},
	})
}

// manageACLs compares the validation of new ACLs and the effect of filters.
func manageACLs(p aclPair) {
	p.install(nil)
	p.ask("create", createACLs("allow read topic a", "allow read topic a", "deny write topic a-", "allow all topic *",
		"allow read topic a-b", "Team:x allow read group a 192.0.2.1", "allow alter cluster other",
		"bob allow read topic a",
		"allow read topic a 192.0.2.0/99"))
	p.settle()
	for _, name := range []*string{nil, new("a"), new("a-"), new("a-b"), new("*")} {
		for kind := kmsg.ACLResourcePatternTypeAny; kind <= kmsg.ACLResourcePatternTypePrefixed; kind++ {
			req := describeACLs()
			req.ResourceName, req.ResourcePatternType = name, kind
			var found [2][]string
			for i, b := range []*broker{p.kafka, p.weir} {
				for _, r := range b.ask(p.t, req, 0).(*kmsg.DescribeACLsResponse).Resources {
					found[i] = append(found[i], fmt.Sprint(r))
				}
				slices.Sort(found[i])
			}
			if !slices.Equal(found[0], found[1]) {
				p.t.Errorf("DescribeACLs %+v: kafka %v, weir %v", req, found[0], found[1])
			}
		}
	}
	p.ask("no match", deleteACLs(new("User:*")))
	p.ask("delete", deleteACLs(new("Team:x")))
	p.ask("delete the rest", deleteACLs(nil))
}
