package access

import (
	"fmt"
	"strings"
	"uuid"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// Admin makes the changes of admin.Admin for one client, and logs each. Front ends use it for whatever a client asks
// for, once they have authorized that.
type Admin struct {
	by    *Client
	admin *admin.Admin
}

// Admin returns the administration of topics and settings for the client.
func (c *Client) Admin() Admin { return Admin{c, c.control.deps.Admin} }

// CreateTopic is admin.Admin.CreateTopic.
func (a Admin) CreateTopic(sc *host.Scope, want *admin.TopicSpec) (*replica.Topic, error) {
	t, err := a.admin.CreateTopic(sc, want)
	detail := fmt.Sprintf("%d partitions, settings %v", want.Partitions, want.Configs)
	a.by.LogChange(Change{"CreateTopic", want.Name, detail}, err)
	return t, err
}

// AutoCreate is admin.Admin.AutoCreate.
func (a Admin) AutoCreate(sc *host.Scope, names []string) admin.AutoCreated {
	return a.admin.AutoCreate(sc, names, a.CreateTopic)
}

// AddPartitions is admin.Admin.AddPartitions.
func (a Admin) AddPartitions(sc *host.Scope, want admin.Growth, validateOnly bool) error {
	err := a.admin.AddPartitions(sc, want, validateOnly)
	if !validateOnly {
		a.by.LogChange(Change{"CreatePartitions", want.Topic, fmt.Sprintf("%d partitions", want.Count)}, err)
	}
	return err
}

// MarkDeleting is admin.Admin.MarkDeleting.
func (a Admin) MarkDeleting(sc *host.Scope, name string, id uuid.UUID) (uint64, error) {
	mark, err := a.admin.MarkDeleting(sc, name, id)
	a.by.LogChange(Change{Action: "DeleteTopic", Name: name}, err)
	return mark, err
}

// Undelete is admin.Admin.Undelete.
func (a Admin) Undelete(sc *host.Scope, t *metadata.Topic) error {
	err := a.admin.Undelete(sc, t)
	a.by.LogChange(Change{"UndeleteTopic", t.Name, "id " + metadata.KafkaID(t.ID)}, err)
	return err
}

// Purge is admin.Admin.Purge.
func (a Admin) Purge(sc *host.Scope, t *metadata.Topic) error {
	err := a.admin.Purge(sc, t)
	a.by.LogChange(Change{"PurgeTopic", t.Name, "id " + metadata.KafkaID(t.ID)}, err)
	return err
}

// DeleteRecords is admin.Admin.DeleteRecords.
func (a Admin) DeleteRecords(sc *host.Scope, deletions []admin.RecordDeletion, openBy host.Time) {
	a.admin.DeleteRecords(sc, deletions, openBy)
	for _, d := range deletions {
		detail := fmt.Sprintf("partition %d below offset %d", d.Partition, max(d.Offset, d.LogStart))
		a.by.LogChange(Change{"DeleteRecords", d.Topic, detail}, d.Err)
	}
}

// Reassign is admin.Admin.Reassign.
func (a Admin) Reassign(sc *host.Scope, topic string, partition int32, replicas []int32) error {
	err := a.admin.Reassign(sc, topic, partition, replicas)
	a.by.LogChange(Change{"ReassignPartition", topic, fmt.Sprintf("partition %d to %v", partition, replicas)}, err)
	return err
}

// AlterConfig is admin.Admin.AlterConfig.
func (a Admin) AlterConfig(sc *host.Scope, c admin.ConfigChange, validateOnly bool) error {
	err := a.admin.AlterConfig(sc, c, validateOnly)
	if !validateOnly {
		a.by.LogChange(Change{"AlterTopic", c.Topic, describeSettings(c.Changes, c.Replace)}, err)
	}
	return err
}

// AlterGroupConfig is admin.Admin.AlterGroupConfig.
func (a Admin) AlterGroupConfig(sc *host.Scope, c admin.GroupConfigChange, validateOnly bool) error {
	err := a.admin.AlterGroupConfig(sc, c, validateOnly)
	if !validateOnly {
		a.by.LogChange(Change{"AlterGroup", c.Group, describeSettings(c.Changes, c.Replace)}, err)
	}
	return err
}

// AlterBrokerConfig is admin.Admin.AlterBrokerConfig.
func (a Admin) AlterBrokerConfig(sc *host.Scope, c admin.BrokerConfigChange, validateOnly bool) error {
	err := a.admin.AlterBrokerConfig(sc, c, validateOnly)
	if !validateOnly {
		a.by.LogChange(Change{Action: "AlterBrokers", Detail: describeSettings(c.Changes, c.Replace)}, err)
	}
	return err
}

func describeSettings(changes []topicconfig.Change, replace bool) string {
	var parts []string
	if replace {
		parts = append(parts, "reset all")
	}
	for _, c := range changes {
		switch c.Op {
		case topicconfig.Delete:
			parts = append(parts, "reset "+c.Name)
		case topicconfig.Append:
			parts = append(parts, c.Name+"+="+c.Value)
		case topicconfig.Subtract:
			parts = append(parts, c.Name+"-="+c.Value)
		default:
			parts = append(parts, c.Name+"="+c.Value)
		}
	}
	return strings.Join(parts, ", ")
}
