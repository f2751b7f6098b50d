//go:build integration

package mqtt

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/paho"
	paho3 "github.com/eclipse/paho.mqtt.golang"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
	"github.com/weirmq/weir/jepsen/clients/internal/standalone"
)

// patience bounds every wait, far above what a healthy run needs.
const patience = 45 * time.Second

var program string

func TestMain(m *testing.M) { os.Exit(launch.WithWeir("../../..", &program, m.Run)) }

type server struct {
	*standalone.Server
	t *testing.T
}

func startServer(t *testing.T, options string) *server {
	t.Parallel()
	return &server{standalone.Start(t, program, "--mqtt-listen", "127.0.0.1:0"+options), t}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal(t *testing.T, got, want string) {
	t.Helper()
	if got != want {
		t.Fatalf("got %.500q, want %.500q", got, want)
	}
}

func (s *server) weir(stdin, args string) string { return s.Weir(stdin, strings.Fields(args)...) }

func (s *server) mosquitto(stdin, command string) string {
	s.t.Helper()
	host, port, _ := strings.Cut(s.Addr("mqtt"), ":")
	return standalone.Run(s.t, stdin, append(strings.Fields(command), "-h", host, "-p", port)...)
}

func receive(t *testing.T, messages <-chan string) string {
	t.Helper()
	select {
	case m := <-messages:
		return m
	case <-time.After(patience):
		t.Fatal("no message arrived")
		return ""
	}
}

func TestMosquittoSharesMessagesWithKafkaAcrossACrash(t *testing.T) {
	for _, version := range []string{"mqttv31", "mqttv311", "mqttv5"} {
		t.Run(version, func(t *testing.T) {
			s := startServer(t, "")
			subscribe := "mosquitto_sub -c -i reader -q 2 -v -t sensors/# -V " + version
			s.mosquitto("", subscribe+" -E")
			s.mosquitto("1\n2\n", "mosquitto_pub -c -i writer -q 2 -l -t sensors/a -V "+version)
			s.mosquitto("", "mosquitto_pub -q 1 -r -t status -m up -V "+version)
			s.weir("3\n", "produce mqtt -k sensors/b")
			s.Kill()
			s.StartAgain()
			equal(t, s.weir("", "consume mqtt -e -K ="), "sensors/a=1\nsensors/a=2\nstatus=up\nsensors/b=3\n")
			// It prints a message of QoS 2 only after PUBREL, so the one of QoS 1 may come first.
			got := s.mosquitto("", subscribe+" -C 3")
			equal(t, strings.Replace(got, "sensors/b 3\n", "", 1), "sensors/a 1\nsensors/a 2\n")
			equal(t, s.mosquitto("", "mosquitto_sub -t + -C 1 -V "+version), "up\n")
		})
	}
}

func TestPahoPython(t *testing.T) {
	s := startServer(t, "")
	host, port, _ := strings.Cut(s.Addr("mqtt"), ":")
	const rest = " 100000 responses/1 b'42' [('a', '1'), ('a', '2')]\n"
	equal(t, standalone.Run(s.t, "", "python3", "testdata/client.py", host, port), "[2, 1]\nrequests/1 2"+rest+"jobs 1"+rest)
}

func wait(token paho3.Token) error {
	if !token.WaitTimeout(patience) {
		return os.ErrDeadlineExceeded
	}
	return token.Error()
}

func TestPahoGoLogsInOverTLSAndWebSocket(t *testing.T) {
	files := tlstest.NewCA(t, "test").Issue("broker")
	s := startServer(t, "?protocol=SASL_SSL&mechanisms=PLAIN&cert="+files.Cert+"&key="+files.Key)
	s.weir("secret\n", "user set ann")
	authority, err := os.ReadFile(files.CA)
	check(t, err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(authority)
	for _, scheme := range []string{"ssl", "wss"} {
		options := paho3.NewClientOptions().AddBroker(scheme + "://" + s.Addr("mqtt")).SetTLSConfig(config).SetProtocolVersion(4)
		options.SetClientID(scheme).SetCleanSession(false).SetUsername("ann").SetPassword("wrong")
		equal(t, fmt.Sprint(wait(paho3.NewClient(options).Connect())), "bad user name or password")
		client := paho3.NewClient(options.SetPassword("secret"))
		check(t, wait(client.Connect()))
		messages := make(chan string, 1)
		check(t, wait(client.Subscribe(scheme+"/+", 2, func(_ paho3.Client, m paho3.Message) {
			messages <- fmt.Sprint(m.Qos(), " ", string(m.Payload()))
		})))
		for qos, size := range []int{10, 3 << 20, 70_000} {
			payload := strings.Repeat("x", size)
			check(t, wait(client.Publish(scheme+"/a", byte(qos), false, payload)))
			equal(t, receive(t, messages), fmt.Sprint(qos, " ", payload))
		}
		client.Disconnect(0)
	}
}

func TestPahoGoGetsAWillAndKafkaHeaders(t *testing.T) {
	s := startServer(t, "")
	messages := make(chan string, 2)
	connect := func(p *paho.Connect) (*paho.Client, net.Conn) {
		conn, err := net.Dial("tcp", s.Addr("mqtt"))
		check(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		client := paho.NewClient(paho.ClientConfig{Conn: conn, PacketTimeout: patience})
		client.AddOnPublishReceived(func(r paho.PublishReceived) (bool, error) {
			messages <- fmt.Sprintf("%s=%s %v", r.Packet.Topic, r.Packet.Payload, r.Packet.Properties.User)
			return true, nil
		})
		_, err = client.Connect(t.Context(), p)
		check(t, err)
		return client, conn
	}
	watcher, _ := connect(&paho.Connect{CleanStart: true})
	_, err := watcher.Subscribe(t.Context(), &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{{Topic: "#", QoS: 1}}})
	check(t, err)
	_, device := connect(&paho.Connect{
		ClientID: "device", WillMessage: &paho.WillMessage{Topic: "status", Payload: []byte("gone"), QoS: 1},
	})
	check(t, device.Close())
	equal(t, receive(t, messages), "status=gone []")
	s.weir("on\n", "produce mqtt -k lamp -H by=kafka")
	equal(t, receive(t, messages), "lamp=on [{by kafka}]")
}

func TestADeletedUserIsDisconnected(t *testing.T) {
	s := startServer(t, "?protocol=SASL_PLAINTEXT&mechanisms=PLAIN")
	lost, clients := make(chan string, 2), map[string]paho3.Client{}
	for _, user := range []string{"ann", "bob"} {
		s.weir("secret\n", "user set "+user)
		options := paho3.NewClientOptions().AddBroker("tcp://" + s.Addr("mqtt")).SetUsername(user).SetPassword("secret")
		options.SetAutoReconnect(false).SetConnectionLostHandler(func(paho3.Client, error) { lost <- user })
		clients[user] = paho3.NewClient(options)
		check(t, wait(clients[user].Connect()))
	}
	s.weir("changed\n", "user set bob")
	s.weir("", "user delete ann")
	equal(t, receive(t, lost), "ann")
	check(t, wait(clients["bob"].Publish("a", 1, false, "x")))
}
