//go:build integration && kafka

package conformance

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/harness/kafkawire"
	"github.com/weirmq/weir/internal/harness/launch"
)

// Aliases for what differs between the brokers. Scenarios use them in requests and see them in responses.
const (
	clusterAlias = "the-cluster"
	logDirAlias  = "/the-log-dir"
)

// topicID returns the alias of the id of the newest topic with that name.
func topicID(name string) [16]byte {
	sum := sha256.Sum256([]byte(name))
	return [16]byte(sum[:16])
}

// broker is a connection to one server that translates between aliases and that server's ids.
type broker struct {
	addr     string
	conn     net.Conn
	names    map[string]string // by alias: the cluster id, the log directory and member ids
	topicIDs map[[16]byte][16]byte
	versions map[int16]kmsg.ApiVersionsResponseApiKey

	producers producerAliases

	user      string  // logs in, if it is not empty
	neighbour *broker // is sent each request first, if it is not nil
}

// connect waits until the server responds, and learns its API versions and cluster id.
func connect(t testing.TB, s *launch.Server, addr, logDir string) *broker {
	t.Helper()
	return connectAs(t, s, addr, logDir, "")
}

func connectAs(t testing.TB, s *launch.Server, addr, logDir, user string) *broker {
	t.Helper()
	b := &broker{
		addr: addr, names: map[string]string{logDirAlias: logDir}, topicIDs: map[[16]byte][16]byte{},
		versions: map[int16]kmsg.ApiVersionsResponseApiKey{}, producers: producerAliases{}, user: user,
	}
	t.Cleanup(b.close)
	check(t, s.Await(t.Context(), timeout, func() bool {
		resp, err := b.roundTrip(&kmsg.MetadataRequest{Version: 4, Topics: []kmsg.MetadataRequestTopic{}})
		if err != nil || len(resp.(*kmsg.MetadataResponse).Brokers) == 0 {
			return false
		}
		b.names[clusterAlias] = *resp.(*kmsg.MetadataResponse).ClusterID
		return true
	}))
	resp, err := b.roundTrip(&kmsg.ApiVersionsRequest{})
	check(t, err)
	for _, api := range resp.(*kmsg.ApiVersionsResponse).ApiKeys {
		b.versions[api.ApiKey] = api
	}
	return b
}

func (b *broker) close() {
	if b.conn != nil {
		_ = b.conn.Close()
		b.conn = nil
	}
}

func (b *broker) roundTrip(req kmsg.Request) (resp kmsg.Response, err error) {
	if b.conn == nil {
		if b.conn, err = net.Dial("tcp", b.addr); err != nil {
			return nil, err
		}
		if b.user != "" {
			if err := b.logIn(); err != nil {
				return nil, err
			}
		}
	}
	defer func() {
		if err != nil {
			b.close()
		}
	}()
	_ = b.conn.SetDeadline(time.Now().Add(timeout))
	wire := kafkawire.Client{ID: "test"} // a new one, because responses are kept and refer to its buffer
	resp = req.ResponseKind()
	return resp, wire.Call(b.conn, req, resp)
}

// ask returns the normalized response, or nil if the server closed the connection. A member id that is new in the
// response gets its alias from step.
func (b *broker) ask(t *testing.T, req kmsg.Request, step int) kmsg.Response {
	t.Helper()
	if b.neighbour != nil {
		b.neighbour.ask(t, req, step)
	}
	own := kmsg.RequestForKey(req.Key())
	own.SetVersion(req.GetVersion())
	check(t, own.ReadFrom(req.AppendTo(nil)))
	eachField(reflect.ValueOf(own), b.resolve)
	b.producers.resolveBatches(own)
	resp, err := b.roundTrip(own)
	if _, closed := errors.AsType[*net.OpError](err); errors.Is(err, io.EOF) ||
		closed && !errors.Is(err, os.ErrDeadlineExceeded) {
		return nil
	}
	if err != nil {
		t.Fatalf("%v after %+v", err, own)
	}
	b.producers.learn(own, resp, step)
	eachField(reflect.ValueOf(resp), func(parent reflect.Value, name string, v reflect.Value) {
		b.normalize(parent, name, v, step)
	})
	return resp
}

// eachField calls visit for every field within v that is not a structure or a list, and is not null.
func eachField(v reflect.Value, visit func(parent reflect.Value, name string, field reflect.Value)) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			eachField(v.Index(i), visit)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			switch f := reflect.Indirect(v.Field(i)); {
			case !f.CanSet():
			case f.Kind() == reflect.Struct, f.Kind() == reflect.Slice:
				eachField(f, visit)
			default:
				visit(v, v.Type().Field(i).Name, f)
			}
		}
	}
}

// resolve replaces an alias in a request.
func (b *broker) resolve(_ reflect.Value, field string, v reflect.Value) {
	switch alias := v.Interface().(type) {
	case string:
		if name, ok := b.names[alias]; ok {
			v.SetString(name)
		}
	case int64:
		if id, ok := b.producers[alias]; ok && field == "ProducerID" {
			v.SetInt(id)
		}
	case [16]byte:
		if id, ok := b.topicIDs[alias]; ok {
			v.Set(reflect.ValueOf(id))
		}
	}
}

// normalize replaces an id, an address or a time in a response. It keeps the values that mean "none".
func (b *broker) normalize(parent reflect.Value, field string, v reflect.Value, step int) {
	switch value := v.Interface().(type) {
	case string:
		for alias, name := range b.names {
			if name == value {
				v.SetString(alias)
				return
			}
		}
		if (field == "MemberID" || field == "LeaderID") && value != "" && value != unknownMember {
			v.SetString(fmt.Sprintf("member-%d", step))
			b.names[v.String()] = value
		}
	case [16]byte:
		if topic := reflect.Indirect(parent.FieldByName("Topic")); topic.IsValid() && topic.String() != "" &&
			value != [16]byte{} && value != topicID(topic.String()) {
			b.topicIDs[topicID(topic.String())] = value
		}
		for alias, id := range b.topicIDs {
			if id == value {
				v.Set(reflect.ValueOf(alias))
			}
		}
	case int32, int64:
		switch field {
		case "ProducerID":
			v.SetInt(b.producers.alias(v.Int()))
		case "Port", "LogAppendTime", "LastFetchTimestamp", "LastCaughtUpTimestamp", "SessionID", "StartTimestamp",
			"LastTimestamp":
			if v.Int() > 0 {
				v.SetInt(1)
			}
		}
	}
}
