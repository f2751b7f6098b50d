package kafka

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// alterTenant carries out an alteration of a tenant.ResourceType.
func (a *alteration) alterTenant(s *Server, sc *host.Scope, validateOnly bool) error {
	ofList := func(c topicconfig.Change) bool { return c.Op != topicconfig.Set && c.Op != topicconfig.Delete }
	if a.replace || slices.ContainsFunc(a.changes, ofList) {
		return replica.Explain(admin.ErrInvalid, "a tenant's settings can only be set or deleted, one by one")
	}
	var settings []metadata.Config
	for _, c := range a.changes {
		settings = append(settings, metadata.Config{Key: c.Name, Value: c.Value})
	}
	change, err := tenant.ParseChange(a.name, settings)
	if err != nil {
		return replica.Explain(admin.ErrInvalid, err.Error())
	}
	if change.Action == tenant.Create && !authenticates(&s.cfg.Listeners) {
		return replica.Explain(admin.ErrInvalid,
			"tenants need clients that log in; start every broker with --sasl-mechanisms or --tls-client-ca")
	}
	return s.access.Tenants.Alter(sc, a.by, change, validateOnly)
}

// authenticates reports whether a listener can tell users apart.
func authenticates(l *frontend.Listeners) bool {
	secure := func(s frontend.Security) bool { return s.RequiresLogin() || s.TLS != nil }
	others := slices.Concat(l.More, l.SQS, l.MNS, l.MQTT, l.AMQP, l.AMQPManagement, l.RocketMQ, l.Remoting)
	return secure(l.Security) || slices.ContainsFunc(others, func(l frontend.Listener) bool { return secure(l.Security) })
}

// expandTenants replaces a tenant without a name with all tenants.
func expandTenants(s *Server, resources []kmsg.DescribeConfigsRequestResource) []kmsg.DescribeConfigsRequestResource {
	meansAll := func(r kmsg.DescribeConfigsRequestResource) bool {
		return r.ResourceType == tenant.ResourceType && r.ResourceName == ""
	}
	if !slices.ContainsFunc(resources, meansAll) {
		return resources
	}
	resources = slices.DeleteFunc(resources, meansAll)
	for _, t := range s.access.Tenants.Current().Tenants {
		resources = append(resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: tenant.ResourceType, ResourceName: t.Name})
	}
	return resources
}

// tenantEntries is Server.configEntries for a tenant.
func tenantEntries(s *Server, name string) (entries []configEntry, _ Code, _ string) {
	t := s.access.Tenants.Current().Find(name)
	if t == nil {
		return nil, codeResourceNotFound,
			fmt.Sprintf("tenant %.100q does not exist; weir tenant list shows the tenants", name)
	}
	usage := s.access.Tenants.Usage(t.Namespace)
	for _, c := range append(t.Describe(),
		metadata.Config{Key: tenant.TopicsKey, Value: strconv.FormatInt(usage.Topics, 10)},
		metadata.Config{Key: tenant.PartitionsKey, Value: strconv.FormatInt(usage.Partitions, 10)},
		metadata.Config{Key: tenant.StoredBytesKey, Value: strconv.FormatInt(usage.Bytes(), 10)},
	) {
		entries = append(entries, configEntry{
			configLayer: configLayer{c.Key, c.Value, kmsg.ConfigSourceUnknown}, kind: topicconfig.String,
		})
	}
	return entries, codeNone, ""
}
