//go:build integration && kafka

package conformance

import "github.com/twmb/franz-go/pkg/kmsg"

func init() {
	scenarios[kmsg.DescribeClientQuotas] = describeQuotasCases
	scenarios[kmsg.AlterClientQuotas] = alterQuotasCases
}

type (
	quotaPart      = kmsg.AlterClientQuotasRequestEntryEntity
	quotaOp        = kmsg.AlterClientQuotasRequestEntryOp
	quotaComponent = kmsg.DescribeClientQuotasRequestComponent
)

// generousRate throttles no scenario.
var generousRate = quotaOp{Key: "producer_byte_rate", Value: 1e12}

func alterQuotas(entity []quotaPart, ops ...quotaOp) *kmsg.AlterClientQuotasRequest {
	return &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{Entity: entity, Ops: ops}}}
}

func describeQuotas(strict bool, components ...quotaComponent) *kmsg.DescribeClientQuotasRequest {
	return &kmsg.DescribeClientQuotasRequest{Strict: strict, Components: components}
}

func exactly(entityType, name string) quotaComponent {
	return quotaComponent{EntityType: entityType, Match: &name}
}

// describeQuotasCases has one entity at a time, because Kafka returns several in no fixed order.
func describeQuotasCases(r *run) {
	user := r.prefix + "CN=a, b/<default>"
	anyOf := func(entityType string) quotaComponent {
		return quotaComponent{EntityType: entityType, MatchType: kmsg.QuotasMatchTypeAny}
	}
	defaultClient := quotaComponent{EntityType: "client-id", MatchType: kmsg.QuotasMatchTypeDefault}
	for _, entity := range [][]quotaPart{
		{{Type: "user", Name: &user}}, {{Type: "client-id"}}, {{Type: "user", Name: &user}, {Type: "client-id"}},
		{{Type: "user"}, {Type: "client-id", Name: new("c")}},
	} {
		r.ask("setup", alterQuotas(entity, generousRate))
		r.settle()
		for _, strict := range []bool{false, true} {
			r.ask("all", describeQuotas(strict))
			r.ask("user", describeQuotas(strict, exactly("user", user)))
			r.ask("any user", describeQuotas(strict, anyOf("user")))
			r.ask("default client", describeQuotas(strict, defaultClient))
			r.ask("empty name", describeQuotas(strict, exactly("client-id", "")))
			r.ask("both", describeQuotas(strict, anyOf("user"), exactly("client-id", "c")))
			r.ask("ip", describeQuotas(strict, anyOf("ip")))
		}
		r.ask("setup", alterQuotas(entity, quotaOp{Key: generousRate.Key, Remove: true}))
	}
	r.settle()
	r.ask("unknown type", describeQuotas(false, anyOf("group")))
	r.ask("empty type", describeQuotas(false, anyOf("")))
	r.ask("type twice", describeQuotas(false, anyOf("user"), anyOf("user")))
	r.ask("ip and user", describeQuotas(false, anyOf("ip"), anyOf("user")))
	r.ask("exact without a name", describeQuotas(false, quotaComponent{EntityType: "user"}))
	r.ask("default with a name", describeQuotas(false, quotaComponent{EntityType: "user", MatchType: 1, Match: &user}))
	r.ask("unknown match type", describeQuotas(false, quotaComponent{EntityType: "user", MatchType: 3}))
}

func alterQuotasCases(r *run) {
	user := []quotaPart{{Type: "user", Name: new(r.prefix + "u")}}
	alter := func(name string, req *kmsg.AlterClientQuotasRequest) {
		r.ask(name, req)
		r.settle()
		r.ask("after "+name, describeQuotas(false))
	}
	percentage := quotaOp{Key: "request_percentage", Value: 12.5}
	validate := alterQuotas(user, generousRate)
	validate.ValidateOnly = true
	alter("validate only", validate)
	alter("set", alterQuotas(user, generousRate, percentage))
	alter("change", alterQuotas(user, quotaOp{Key: generousRate.Key, Value: 5}))
	alter("no operations", alterQuotas(user))
	alter("zero", alterQuotas(user, generousRate, quotaOp{Key: "consumer_byte_rate"}))
	alter("negative", alterQuotas(user, quotaOp{Key: percentage.Key, Value: -1}))
	alter("fraction", alterQuotas(user, quotaOp{Key: generousRate.Key, Value: 1.5}))
	alter("too large", alterQuotas(user, quotaOp{Key: generousRate.Key, Value: 1e19}))
	alter("unknown key", alterQuotas(user, quotaOp{Key: "no_such_rate", Value: 1}))
	alter("key of another type", alterQuotas(user, quotaOp{Key: "connection_creation_rate", Value: 1}))
	alter("key twice", alterQuotas(user, generousRate, generousRate))
	alter("remove an unknown key", alterQuotas(user, quotaOp{Key: "no_such_rate", Remove: true}))
	alter("empty entity", alterQuotas(nil, generousRate))
	alter("empty name", alterQuotas([]quotaPart{{Type: "user", Name: new("")}}, generousRate))
	alter("unknown type", alterQuotas([]quotaPart{{Type: "group"}}, generousRate))
	alter("ip and user", alterQuotas([]quotaPart{{Type: "ip"}, {Type: "user"}}, generousRate))
	alter("remove one", alterQuotas(user, quotaOp{Key: percentage.Key, Remove: true}))
	alter("remove the last", alterQuotas(user, quotaOp{Key: generousRate.Key, Remove: true}))
}
