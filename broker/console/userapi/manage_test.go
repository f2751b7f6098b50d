package userapi

import (
	"io"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

// device connects over MQTT 3.1.1 with a persistent session, and reports whether that existed.
func (r *rig) device(user, id string) (_ net.Conn, resumed bool) {
	conn, err := net.Dial("tcp", r.addressOf("MQTT"))
	require.NoError(r.t, err)
	r.t.Cleanup(func() { _ = conn.Close() })
	require.NoError(r.t, conn.SetDeadline(time.Now().Add(patience)))
	_, err = conn.Write(mqttconn.Connect{ClientID: id, User: user, Password: passwordOf(user)}.Encode(mqttconn.V311))
	require.NoError(r.t, err)
	connack, err := mqttconn.V311.Read(conn)
	require.NoError(r.t, err)
	require.Zero(r.t, connack.Code)
	return conn, connack.SessionPresent
}

func awaitEnd(t *testing.T, conn net.Conn) {
	_, err := io.ReadAll(conn)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded) // a reset is an end too
}

func TestClientsAreManagedWithinTenantsAndACLs(t *testing.T) {
	r := startRig(t, t.TempDir(), secured(nodeConfig()))
	r.addTenant("shop", "bob")
	r.setPassword("eve", passwordOf("eve"))
	admin, bob, eve := r.loggedIn("admin"), r.loggedIn("bob"), r.loggedIn("eve")
	r.device("admin", "ns.shop.lamp") // only looks like the tenant's
	conn, _ := r.device("bob", "lamp")
	all := ask[manage.Page[manage.Connection]](admin, "connections?protocol=mqtt", nil).Rows
	require.Len(t, all, 2)
	require.Equal(t, all[1:], ask[manage.Page[manage.Connection]](bob, "connections", nil).Rows)
	admin.await("sessions?size=1&after=m", `"client":"ns.shop.lamp","tenant":""`)
	bob.await("sessions", `"total":1`)
	eve.await("sessions", `"total":0`)
	eve.await("connections", `"total":0`)

	bob.fails("disconnect", object{"name": all[0].ID}, http.StatusNotFound, "no open connection")
	bob.fails("delete-session", object{"name": "ns.shop.lamp"}, http.StatusNotFound, "no session")
	admin.fails("delete-session", object{"name": "lamp"}, http.StatusNotFound, "its tenant")
	r.allow(kadm.NewACLs().Allow("User:eve").AllowHosts("*").Groups("mqtt:ns.shop.lamp").Operations(kadm.OpDescribe))
	eve.await("sessions", `"total":1`)
	eve.fails("disconnect", object{"name": all[0].ID}, http.StatusForbidden, "Alter on the cluster")
	eve.fails("delete-session", object{"name": "ns.shop.lamp"}, http.StatusForbidden, "lacks")

	bob.await("usage", `"connections","scope":"fullest broker","bytes":false,"used":1`)
	bob.fails("usage?tenant=bank", nil, http.StatusForbidden, "another tenant")
	eve.fails("usage?tenant=shop", nil, http.StatusForbidden, "lacks")

	ask[any](bob, "disconnect", object{"name": all[1].ID})
	awaitEnd(t, conn)
	conn, resumed := r.device("bob", "lamp")
	require.True(t, resumed)
	ask[any](bob, "delete-session", object{"name": "lamp"})
	awaitEnd(t, conn)
	bob.await("sessions", `"total":0`)
	_, resumed = r.device("bob", "lamp")
	require.False(t, resumed)
}

func TestQueuesAreManagedWithinTenantsAndACLs(t *testing.T) {
	r := startRig(t, t.TempDir(), secured(nodeConfig()))
	r.addTenant("shop", "bob")
	r.setPassword("eve", passwordOf("eve"))
	r.addQueue("jobs")
	r.addQueue("dead")
	admin, bob, eve := r.loggedIn("admin"), r.loggedIn("bob"), r.loggedIn("eve")
	move, jobs := object{"name": "dead", "to": "jobs"}, object{"name": "jobs"}
	bob.fails("redrive", move, http.StatusNotFound, "dead")
	bob.fails("purge", jobs, http.StatusNotFound, "jobs")
	eve.fails("redrive", move, http.StatusForbidden, "dead")
	r.allow(kadm.NewACLs().Allow("User:eve").AllowHosts("*").Topics("dead").Operations(kadm.OpRead))
	eve.fails("redrive", move, http.StatusForbidden, "jobs")
	r.allow(kadm.NewACLs().Allow("User:eve").AllowHosts("*").Topics("jobs").Operations(kadm.OpWrite))
	require.Contains(t, ask[manage.Redriven](eve, "redrive", object{"name": "dead"}).Refusal, "no dead letter")
	require.Equal(t, manage.Redriven{Moved: 1, Remaining: new(int64(0))}, ask[manage.Redriven](eve, "redrive", move))
	eve.fails("purge", jobs, http.StatusForbidden, "jobs")
	admin.await("queues?queue=jobs", `"visible":2`)
	ask[any](admin, "purge", jobs)
	admin.await("queues?queue=jobs", `"visible":0`)
}
