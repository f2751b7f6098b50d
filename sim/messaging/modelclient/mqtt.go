package modelclient

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/messaging/clientconn"
	"github.com/weirmq/weir/sim/messaging/model"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

// mqttWait is the length of a Wait, after which some sessions and messages have expired.
const mqttWait = 2500 * time.Millisecond

type mqttDriver struct {
	*Program
	model   *model.MQTT
	devices [model.Clients]device
	packets uint16 // no packet identifier is used twice, so none belongs to an unfinished exchange
}

// device is a client, which acknowledges each message as it reads it.
type device struct {
	conn     *clientconn.Conn // nil while it is offline
	broker   string           // the address of its latest connection
	version  mqttconn.Version
	inbox    []mqttconn.Packet // messages that the model has not seen
	receiver mqttconn.Receiver
}

func (d *mqttDriver) hangUp(vanish bool) {
	for client := range d.devices {
		if vanish {
			d.devices[client].conn = nil
		}
		d.devices[client].drop()
		d.model.Lost(client)
	}
}

func (v *device) drop() {
	v.conn.HangUp()
	v.conn = nil
}

func (d *mqttDriver) step() error {
	if err := d.collect(); err != nil {
		return err
	}
	op := d.model.Draw(d.Rand)
	switch {
	case op.Kind != model.Wait:
		return d.judge(op)
	case !d.rules.Faults:
		d.sleep(mqttWait)
	}
	return nil
}

func (d *mqttDriver) drain() error {
	for op := range d.model.Drain {
		if err := d.judge(op); err != nil {
			return err
		}
	}
	return cmp.Or(d.awaitDeliveries(), owed(d.model.Owed()))
}

func (d *mqttDriver) judge(op model.MQTTOp) error {
	v := &d.devices[op.Client]
	if op.Kind == model.Connect {
		conn, err := d.dial(d.Addrs())
		if err != nil {
			return err
		}
		if old := v.conn; old != nil {
			defer old.HangUp() // after the server has taken its session over
		}
		v.conn = conn
		v.broker = conn.Addr
	}
	d.note("%s at %s", model.Describe(op), v.conn.Addr)
	d.model.Begin(op)
	present, failure := d.perform(v, &op)
	if failure != nil {
		d.note("  %v", failure)
		err := d.report(op.Client)
		d.model.Abandon(op)
		v.drop()
		return cmp.Or(err, failure)
	}
	if err := cmp.Or(d.model.End(op, present), d.report(op.Client)); err != nil || d.rules.Faults {
		return err
	}
	return d.awaitDeliveries()
}

// perform returns the flag of a CONNACK.
func (d *mqttDriver) perform(v *device, op *model.MQTTOp) (present bool, err error) {
	d.packets++
	switch op.Kind {
	case model.Connect:
		return d.connect(v, op)
	case model.Subscribe:
		request := mqttconn.Subscribe{ID: d.packets, Filter: op.Topic, QoS: byte(op.QoS)}
		_, err = v.call(request.Encode(v.version), mqttconn.TypeSuback)
	case model.Unsubscribe:
		request := mqttconn.Unsubscribe{ID: d.packets, Filter: op.Topic}
		_, err = v.call(request.Encode(v.version), mqttconn.TypeUnsuback)
	case model.Publish:
		err = d.publish(v, op)
	case model.Disconnect:
		err = v.disconnect()
	}
	return false, err
}

// disconnect pings first, because no response to a DISCONNECT shows that the server has read the acknowledgements.
func (v *device) disconnect() error {
	defer v.drop()
	if _, err := v.call(mqttconn.Pingreq(), mqttconn.TypePingresp); err != nil {
		return err
	}
	if err := v.conn.Send(mqttconn.Disconnect()); err != nil {
		return err
	}
	_, err := v.next(v.conn.Deadline())
	if errors.Is(err, clientconn.ErrSilent) { // any other error is the server's hang-up
		return err
	}
	return nil
}

func (d *mqttDriver) connect(v *device, op *model.MQTTOp) (present bool, _ error) {
	v.version = mqttconn.V311
	if op.V5 {
		v.version = mqttconn.V5
	}
	request := mqttconn.Connect{ClientID: op.ClientID, Clean: op.Clean, SessionExpiry: uint32(op.Expiry)}
	if d.Login != nil {
		request.User = d.Login.User
		request.Password = d.Login.Password
	}
	connack, err := v.call(request.Encode(v.version), mqttconn.TypeConnack)
	if err == nil && !connack.SessionPresent {
		v.receiver = mqttconn.Receiver{}
	}
	return connack.SessionPresent, err
}

func (d *mqttDriver) publish(v *device, op *model.MQTTOp) (err error) {
	m := mqttconn.Publish{ID: d.packets, Topic: op.Topic, QoS: byte(op.QoS), Retain: op.Retain}
	m.Properties.Expiry = uint32(op.Expiry)
	if op.ID != 0 {
		m.Payload = []byte(d.body(op.ID, bodyBytes))
	}
	packet := m.Encode(v.version)
	switch op.QoS {
	case 0:
		_, err = v.call(append(packet, mqttconn.Pingreq()...), mqttconn.TypePingresp)
	case 1:
		_, err = v.call(packet, mqttconn.TypePuback)
	default:
		_, err = v.call(packet, mqttconn.TypePubrec)
		if err == nil {
			_, err = v.call(mqttconn.Ack(mqttconn.TypePubrel, d.packets), mqttconn.TypePubcomp)
		}
	}
	return err
}

func (v *device) call(request []byte, response mqttconn.Type) (mqttconn.Packet, error) {
	if err := v.conn.Send(request); err != nil {
		return mqttconn.Packet{}, err
	}
	return v.await(v.conn.Deadline(), response)
}

// await returns the next packet of a type. It puts the messages that it passes into the inbox.
func (v *device) await(until host.Time, response mqttconn.Type) (mqttconn.Packet, error) {
	for {
		p, err := v.next(until)
		switch {
		case err != nil:
		case p.Refuses() || p.Type == mqttconn.TypeDisconnect:
			err = unserved("%s sent the reason code %#x in a packet of type %d", v.conn.Addr, p.Code, p.Type)
		case p.Type == response:
			return p, nil
		default:
			err = v.acknowledge(&p)
		}
		if err != nil {
			return p, err
		}
	}
}

func (v *device) next(until host.Time) (mqttconn.Packet, error) {
	return mqttconn.Conn{Conn: v.conn, Version: v.version}.Next(until)
}

func (v *device) acknowledge(p *mqttconn.Packet) error {
	if p.Type != mqttconn.TypePublish && p.Type != mqttconn.TypePubrel {
		return fmt.Errorf("%s sent an unexpected packet of type %d", v.conn.Addr, p.Type)
	}
	ack, isNew := v.receiver.Accept(p)
	if isNew {
		v.inbox = append(v.inbox, *p)
	}
	if ack == nil {
		return nil
	}
	return v.conn.Send(ack)
}

// awaitDeliveries collects for one quiet period, or for more until the connected clients have all their messages and
// the server has had time for their acknowledgements.
func (d *mqttDriver) awaitDeliveries() error {
	for until := d.Host.Now().Add(d.Patience); ; {
		before := d.Deliveries
		d.sleep(d.Quiet)
		if err := d.collect(); err != nil {
			return err
		}
		missing := d.model.OwedOnline()
		if missing == nil && d.Deliveries == before || d.Host.Now() > until {
			return owed(missing)
		}
	}
}

// collect reports what has arrived on each connection.
func (d *mqttDriver) collect() error {
	for client := range d.devices {
		v := &d.devices[client]
		if v.conn == nil {
			continue
		}
		const noPacket = 0
		_, failure := v.await(d.Host.Now().Add(pollTime), noPacket)
		if err := d.report(client); err != nil {
			return err
		}
		if errors.Is(failure, clientconn.ErrSilent) {
			continue
		}
		d.note("client %d: %v", client, failure)
		d.model.Lost(client)
		v.drop()
		if !d.rules.Faults || !errors.Is(failure, ErrUnserved) {
			return failure
		}
	}
	return nil
}

func (d *mqttDriver) report(client int) error {
	inbox := d.devices[client].inbox
	d.devices[client].inbox = nil
	for _, m := range inbox {
		if len(m.Payload) == 0 { // it has cleared a retained message
			continue
		}
		id, err := d.identify(string(m.Payload))
		delivery := model.MQTTDelivery{Client: client, ID: id, QoS: int(m.QoS), Topic: m.Topic, Retain: m.Retain}
		d.note("  %s", model.Describe(delivery))
		delivery.Broker = d.devices[client].broker
		d.Deliveries++
		if err = cmp.Or(err, d.model.Delivered(delivery)); err != nil {
			return err
		}
	}
	return nil
}
