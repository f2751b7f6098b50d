//go:build integration && kafka

package messaging

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/jepsen/clients/internal/standalone"
)

func (f *flows) startAMQP() {
	f.startFanOut("", map[string]amqp.Table{"left": nil, "right": nil})
	standalone.Run(f.t, "", weirBinary, "vhost", "create", "shop", "--broker", f.Nodes()[0].Kafka)
	f.startFanOut("/shop", map[string]amqp.Table{
		"ranked": {"x-max-priority": priorityMax}, "single": {singleActive: true},
	})
}

const priorityMax, singleActive = 4, "x-single-active-consumer"

// startFanOut publishes to a virtual host's queues at once, and has a publisher and a consumer of each on every node.
func (f *flows) startFanOut(vhost string, queues map[string]amqp.Table) {
	var ledgers []*ledger
	for queue, arguments := range queues {
		ch, err := dialAMQP(f.Nodes()[0].AMQP + vhost)
		check(f.t, err)
		_, err = ch.QueueDeclare(queue, true, false, false, false, arguments)
		check(f.t, errors.Join(err, ch.QueueBind(queue, "", "amq.fanout", false, nil), ch.conn.Close()))
		l := newLedger(f.t, false, arguments[singleActive] != nil) // only one consumer at a time keeps the order
		f.ledgers["AMQP "+queue] = l
		ledgers = append(ledgers, l)
		for _, n := range f.Nodes() {
			f.receivers.Go(func() {
				for ; f.receiving.Err() == nil; time.Sleep(10 * sendInterval) {
					f.consumeAMQP(n.AMQP+vhost, queue, l)
				}
			})
		}
	}
	for _, n := range f.Nodes() {
		var ch *amqpChannel
		f.startSender(fmt.Sprint("amqp", strings.TrimPrefix(vhost, "/"), "-", n.ID), func(message string) bool {
			if ch == nil || ch.IsClosed() {
				ch, _ = dialAMQP(n.AMQP + vhost) // the node may be down
				return false
			}
			m := amqp.Publishing{Body: []byte(message), Priority: rand.N[uint8](priorityMax + 1)}
			confirm, err := ch.PublishWithDeferredConfirm("amq.fanout", "", false, false, m)
			return err == nil && confirm.Wait()
		}, ledgers...)
	}
}

// amqpChannel is in confirm mode.
type amqpChannel struct {
	*amqp.Channel
	conn *amqp.Connection
}

func dialAMQP(addr string) (*amqpChannel, error) {
	conn, err := amqp.Dial("amqp://" + addr)
	if err != nil {
		return nil, err
	}
	ch, err := conn.Channel()
	if err != nil {
		return nil, err
	}
	return &amqpChannel{ch, conn}, ch.Confirm(false)
}

// consumeAMQP returns when its connection ends. A reply on the channel shows that an acknowledgement is durable.
func (f *flows) consumeAMQP(addr, queue string, l *ledger) {
	ch, err := dialAMQP(addr)
	if err != nil {
		return
	}
	defer context.AfterFunc(f.receiving, func() { _ = ch.conn.Close() })()
	if ch.Qos(10, 0, false) != nil {
		return
	}
	deliveries, err := ch.Consume(queue, "", false, false, false, false, nil)
	if err != nil {
		return
	}
	for d := range deliveries {
		l.receive(string(d.Body))
		if d.Ack(false) == nil && ch.Flow(true) == nil {
			l.noteDeleted(string(d.Body))
		}
	}
}

// startRabbitMQ keeps every listener of the server and of Erlang's port mapper on the loopback interface.
func startRabbitMQ(t testing.TB) server {
	prefix, err := filepath.Abs(binDir + "/rabbitmq")
	check(t, err)
	mapper := startServer(t, func(host, port string) *exec.Cmd {
		return exec.Command(prefix+"/bin/epmd", "-address", host, "-port", port)
	})
	distribution, err := launch.FreeAddr()
	check(t, err)
	portOf := func(addr string) string { return addr[strings.LastIndexByte(addr, ':')+1:] }
	return startServer(t, func(host, port string) *exec.Cmd {
		dir := t.TempDir()
		cmd := exec.Command(prefix + "/bin/rabbitmq-server")
		cmd.Env = append(os.Environ(), "PATH="+prefix+"/bin:"+os.Getenv("PATH"), "HOME="+dir,
			"ERL_EPMD_ADDRESS="+host, "ERL_EPMD_PORT="+portOf(mapper.addr), "RABBITMQ_DIST_PORT="+portOf(distribution),
			"ERL_AFLAGS=-kernel inet_dist_use_interface {127,0,0,1}", "RABBITMQ_NODENAME=peer@localhost",
			"RABBITMQ_MNESIA_BASE="+dir, "RABBITMQ_LOG_BASE="+dir,
			"RUNNING_UNDER_SYSTEMD=true", // the script then becomes the server, instead of starting a child
			"RABBITMQ_CONFIG_FILE="+writeConfig(t, fmt.Sprintf(
				"listeners.tcp.default = %[1]s:%[2]s\ndistribution.listener.interface = %[1]s\n", host, port)))
		return cmd
	})
}
