package amqp_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

func TestAPartialImportLeavesOutProblemsAndWhatDependsOnThem(t *testing.T) {
	const export = `"users":[{"name":"a b","password":"secret","tags":""}],
		"vhosts":[{"name":"v","limits":{"max-queues":9}}],
		"queues":[{"vhost":"v","name":"log","arguments":{"x-queue-type":"stream"}},{"vhost":"v","name":"q"},
			{"vhost":"v","name":"amq.gen-a"}],
		"bindings":[{"vhost":"v","source":"amq.topic","destination":"log","destination_type":"queue"},
			{"vhost":"v","source":"amq.topic","destination":"amq.gen-a","destination_type":"queue"},
			{"vhost":"v","source":"amq.topic","destination":"q","destination_type":"queue"}]`
	testrig.NewAMQPWithAPI(t, 1).WithAMQP(func(k testrig.AMQPClient) {
		k.API("POST", "definitions", export, `400 .*3 of the definitions.*\?partial=true`)
		k.API("POST", "definitions?partial=true&skip=queues", export, "400")
		k.API("GET", "vhosts/v", "", "404")
		for range 2 {
			k.API("POST", "definitions?partial=true", export,
				`200 {"commands":.*weir user set 'a b'".*"vhosts\[0].*"queues\[0].*streams.*"bindings\[0].*"users\[0]`)
		}
		k.API("GET", "bindings/v?columns=source,destination", "",
			`200 \[{"destination":"q","source":""},{"destination":"q","source":"amq.topic"}\]`)
		k.API("POST", "definitions?partial=true", `"users":[{"name":"guest"}]`, "200 .*from any machine")
		manyUsers := `"users":[` + strings.Repeat(`{"name":"u"},`, 1200) + `{"name":"last"}]`
		k.API("POST", "definitions?partial=true", manyUsers, `200 .*weir user set last.*users\[1200]`)
	})
}

func annsPermission(vhost, pattern string) string {
	return fmt.Sprintf(`{"user":"ann","vhost":%q,"configure":%q,"write":%[2]q,"read":%[2]q}`, vhost, pattern)
}

func TestImportedPermissionsGrantNoMore(t *testing.T) {
	permissions := func(list ...string) string { return `"permissions":[` + strings.Join(list, ",") + "]" }
	testrig.NewACLCluster(t).WithClients(func(s testrig.ACLClients) {
		s.Rule("allow ann CLUSTER kafka-cluster")
		export := `"vhosts":[{"name":"eu.shop"},{"name":"some"},{"name":"keys"},{"name":"other"}],
			"topic_permissions":[{"user":"ann","vhost":"keys","exchange":"amq.topic","write":"^a","read":".*"}],` +
			permissions(annsPermission("/", ".*"), annsPermission("keys", ".*"), annsPermission("eu.shop", ".*"),
				annsPermission("some", ".*"), annsPermission("some", "^app"))
		annsAPI(s, "POST", "definitions?partial=true&skip=topic_permissions", export,
			`200 .*--topic '\*'.*permissions\[0].*Kafka topics.*permissions\[1].*topic permissions"\],"notes":\[\]`)
		annsAPI(s, "POST", "definitions/other", permissions(annsPermission("some", ".*")), "400 .*another virtual host")
		s.Cluster.Changes = nil
		annsAPI(s, "POST", "definitions", permissions(`{"user":"ann","vhost":"some","read":"^x$"}`), "200 .*keeps other ACLs")
		s.AssertLogged("API", "CreateACL vhost-some--x", "CreateACL exchange:vhost-some--x")

		s.Rule("deny ann CLUSTER kafka-cluster")
		annsAPI(s, "POST", "definitions?partial=true", permissions(annsPermission("other", ".*")), "200 .*lacks Alter")
		for path, status := range map[string]string{
			"eu.shop/q": "201", "some/app1": "201", "some/q": "401", "keys/q": "401", "other/q": "401", "%2F/q": "401",
		} {
			annsAPI(s, "PUT", "queues/"+path, "", status)
			annsAPI(s, "PUT", "exchanges/"+path, "", status)
		}
		annsAPI(s, "PUT", "vhosts/eu.shop", "", "401")
		annsAPI(s, "DELETE", "vhosts/eu.shop", "", "401")
	})
}

func TestImportedPoliciesKeepTheirPrecedence(t *testing.T) {
	const export = `"queues":[{"name":"q"},{"name":"r"}],"policies":[
		{"name":"drop","pattern":"^q","definition":{"max-length":0}},
		{"name":"federate","pattern":"^q","priority":9,"definition":{"federation-upstream-set":"all"}},
		{"name":"mirror","pattern":"^r","priority":0.0,"definition":{"ha-mode":"all","max-length":5}}],
		"parameters":[{"component":"operator_policy","name":"cap","value":{"pattern":"^r","definition":{"max-length":2}}}]`
	testrig.NewAMQPWithAPI(t, 1).WithAMQP(func(k testrig.AMQPClient) {
		k.API("POST", "definitions/%2F?partial=true", export, `200 .*policies\[1].*policies\[0].*in place of.*ha-mode`)
		k.API("POST", "definitions/%2F?partial=true", strings.Replace(export, "9", `"high"`, 1), "200 .*in place of")
		k.API("POST", "definitions/%2F", `"policies":[{"name":"twice","pattern":"^q","definition":{"max-length":0}},
			{"name":"twice","pattern":"^q","priority":1,"definition":{"max-length":7}}]`, "204")
		k.Fill("q", "kept")
		k.Yields("q", "kept")
		exported := k.StartAPI("GET", "definitions/%2F", "").Response()
		k.API("PUT", "vhosts/v", "", "201")
		k.API("POST", "definitions/v", exported[len("200 {"):len(exported)-1], "200")
		k.API("GET", "queues/v/r", "", `200 .*"max-length":2.*"operator_policy":"cap","policy":"mirror"`)
	})
}

func operatorPolicy(pattern, definition string) string {
	return fmt.Sprintf(`"parameters":[{"component":"operator_policy","vhost":"/","name":"cap",`+
		`"value":{"pattern":%q,"definition":%s}}]`, pattern, definition)
}

func TestOperatorPoliciesImportAsRabbitmqctlExportsThem(t *testing.T) {
	testrig.NewAMQPWithAPI(t, 1).WithAMQP(func(k testrig.AMQPClient) {
		k.API("POST", "definitions", operatorPolicy("", `[["max-length",2],["overflow","reject-publish"]]`), "204")
		for _, malformed := range []string{`[["max-length"]]`, `[["max-length",1,2]]`, `[[1,2]]`, `["max-length",1]`} {
			k.API("POST", "definitions", operatorPolicy("", malformed), "400 .*must be a JSON object")
		}
		k.API("GET", "operator-policies/%2F/cap", "", `200 .*"definition":{"max-length":2,"overflow":"reject-publish"}`)
	})
}

func TestAnImportedLimitDropsNothingThatAnotherImportedPolicySaves(t *testing.T) {
	for _, c := range []struct {
		others             int // policies that rank below the ordinary one
		ordinary, operator string
		left, dead         []string
	}{
		{250, toDeadQueue, `{"max-length":1}`, []string{"c"}, []string{"a", "b"}},
		{250, `"max-length":1`, `{"overflow":"reject-publish"}`, []string{"a", "b", "c"}, nil},
	} {
		policies := []string{`{"name":"work",` + policyOf("^work", c.ordinary) + "}"}
		for i := range c.others {
			policies = append(policies, fmt.Sprintf(`{"name":"worker%d",%s}`, i, policyOf("^other", toDeadQueue)))
		}
		export := `"policies":[` + strings.Join(policies, ",") + "]," + operatorPolicy("^work", c.operator)
		q := testrig.NewAMQPWithAPI(t, 2)
		q.Via.OnPropose = func(cmd *metadatapb.Command) error {
			if cmd.GetAlterEntities() == nil {
				return nil
			}
			return q.Via.Machine.Host().Sleep(nil, time.Second) // the queue has time to act on any earlier change
		}
		q.WithAMQP(func(k testrig.AMQPClient) {
			k.Declare("dead", "")
			k.Declare("work", "")
			k.Fill("work", "a", "b", "c")
			k.API("POST", "definitions/%2F", export, "204")
			assert.Len(t, listColumn(k, "policies", "name"), len(policies))
			k.Yields("dead", c.dead...)
			k.Yields("work", c.left...)
		})
	}
}

func TestAnImportPointsOutPoliciesThatMayHaveNoEffect(t *testing.T) {
	const strategy = toDeadQueue + `,"dead-letter-strategy":"at-least-once"`
	testrig.NewAMQPWithAPI(t, 1).WithAMQP(func(k testrig.AMQPClient) {
		for _, c := range []struct{ keys, want string }{
			{strategy, "200 .*only in queues with"},
			{strategy + `,"overflow":"reject-publish"`, "204"},
			{`"ha-mode":"all","delivery-limit":5`, "200 .*applies to no queue"},
		} {
			k.API("POST", "definitions/%2F", `"policies":[{"name":"p",`+policyOf("", c.keys)+"}]", c.want)
		}
	})
}

func TestPoliciesThatCannotTakeEffectTogetherAreRefusedBeforeAnyChange(t *testing.T) {
	var policies []string
	for i := range 130 {
		keys := `"ha-params":"` + strings.Repeat("x", 7500) + `"`
		policies = append(policies, fmt.Sprintf(`{"name":"p%d",%s}`, i, policyOf("^q", keys)))
	}
	export := `"queues":[{"name":"q"}],"policies":[` + strings.Join(policies, ",") + "]"
	testrig.NewAMQPWithAPI(t, 1).WithAMQP(func(k testrig.AMQPClient) {
		k.API("POST", "definitions/%2F?partial=true", export, "400 .*several imports")
		k.API("GET", "queues/%2F/q", "", "404")
	})
}
