package manager

import (
	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/internal/host"
)

// backupStep needs Alter on the cluster, which no tenant has. The response has no record and no secret: the client
// reads those from the object store, with credentials of its own.
func (c *call) backupStep(sc *host.Scope) (manage.BackupStep, error) {
	if c.client.Namespace != "" {
		return manage.BackupStep{}, manage.Errorf(manage.Denied, "a user of a tenant cannot back up the cluster")
	}
	if err := c.client.Authorize("Backup", acl.Alter, acl.Cluster, acl.ClusterName); err != nil {
		return manage.BackupStep{}, err
	}
	step, err := c.m.deps.Backups.Serve(sc, c.Op, c.Name)
	if c.Op == manage.CutForBackup && err == nil {
		c.client.LogChange(access.Change{Action: "Backup", Name: c.Name}, nil)
	}
	return step, err
}
