//go:build model

package modelclient

import (
	"bufio"
	"bytes"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/sim/messaging/clientconn"
	"github.com/weirmq/weir/sim/messaging/model"
)

var (
	firstSeed = flag.Uint64("model.seed", 1, "the seed of the first program")
	seeds     = flag.Uint64("model.seeds", 200, "how many programs run against each server")
	firstPort = flag.Int("model.port", 0, "the first of six consecutive ports for the servers; 0 takes free ones")
	// The default is high because a program mostly waits.
	programsAtOnce = flag.Int("model.parallel", 50, "how many programs run at a time")
)

const (
	binDir     = "../../../bin"
	loopback   = "127.0.0.1"
	programOps = 60
)

func TestTheModelAgreesWithRabbitMQ(t *testing.T) {
	port, management := startRabbitMQ(t)
	compare(t, Target{Protocol: AMQP, Addrs: at(port), ManagementAddrs: at(management)})
}

func TestTheModelAgreesWithElasticMQ(t *testing.T) {
	compare(t, Target{Protocol: SQS, Addrs: at(startElasticMQ(t))})
}

func TestTheModelAgreesWithMosquitto(t *testing.T) {
	compare(t, Target{Protocol: MQTT, Addrs: at(startMosquitto(t))})
}

func at(port string) func() []string {
	return func() []string { return []string{loopback + ":" + port} }
}

// compare runs programs against a server. Every fourth is judged as under faults, which checks those rules too.
func compare(t *testing.T, target Target) {
	h, err := oshost.New(oshost.Config{Data: t.TempDir()})
	must(t, err)
	defer h.Close(nil)
	target.Label = "peer"
	target.NewHTTP = newRealHTTP
	sc, end := host.NewRoot(h)
	defer end(nil)
	began := h.Now()
	var running sync.WaitGroup
	slots := make(chan Target, *programsAtOnce)
	for slot := range *programsAtOnce {
		if target.Protocol == AMQP { // for each change of a policy, RabbitMQ visits all queues of its virtual host
			target.VHost = fmt.Sprint("slot", slot)
			createVHost(t, target)
		}
		slots <- target
	}
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		target := <-slots
		running.Go(func() {
			defer func() { slots <- target }()
			var p *Program
			var err error
			// A busy machine can make a server miss a pause, so only a difference that repeats at a slower pace counts.
			for attempt, quiet := range []time.Duration{100 * time.Millisecond, 300 * time.Millisecond} {
				rules := model.Rules{
					Prefix: fmt.Sprintf("s%d-%d-", seed, attempt), Faults: seed%4 == 0,
					Now: func() time.Duration { return h.Now().Sub(began) }, Skew: func() time.Duration { return time.Millisecond },
					Interrupted: func(model.Handling) bool { return false },
				}
				task := Task{Host: h, Scope: sc, Rand: rand.New(rand.NewPCG(seed, 0)), Patience: 4 * time.Second, Quiet: quiet}
				p = NewProgram(target, rules, task.Rand)
				if err = p.Run(task, programOps); err == nil {
					return
				}
				t.Logf("seed %d, attempt %d: %v", seed, attempt, err)
			}
			t.Errorf("%s\n=> %v\nreplay: make verify-model TESTFLAGS='-run %s -model.seed %d -model.seeds 1'",
				p, err, t.Name(), seed)
		})
	}
	running.Wait()
}

func createVHost(t *testing.T, target Target) {
	url := "http://guest:guest@" + target.ManagementAddrs()[0] + "/api/vhosts/" + target.VHost
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, url, nil)
	must(t, err)
	resp, err := http.DefaultClient.Do(req)
	must(t, err)
	must(t, resp.Body.Close())
	if resp.StatusCode != http.StatusCreated {
		t.Fatalf("creating a virtual host: %s", resp.Status)
	}
}

// realHTTP speaks HTTP/1.1, which the simulator's framing is not.
type realHTTP struct {
	conn io.Writer
	from *bufio.Reader
}

func newRealHTTP(conn io.ReadWriter) clientconn.HTTPClient {
	return realHTTP{conn, bufio.NewReader(conn)}
}

func (c realHTTP) Do(r httpwire.Request, body []byte) (*httpwire.Response, error) {
	req, err := http.NewRequest(r.Method, "http://"+r.Host+r.Target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = http.Header(r.Header)
	if err := req.Write(c.conn); err != nil {
		return nil, err
	}
	resp, err := http.ReadResponse(c.from, req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(resp.Body)
	return &httpwire.Response{Status: resp.StatusCode, Body: body, Close: resp.Close}, err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func nextPort(t *testing.T) string {
	if *firstPort != 0 {
		*firstPort++
		return strconv.Itoa(*firstPort - 1)
	}
	addr, err := launch.FreeAddr()
	must(t, err)
	_, port, err := net.SplitHostPort(addr)
	must(t, err)
	return port
}

// start runs a server until the test ends, and returns its port once that accepts connections.
func start(t *testing.T, port string, cmd *exec.Cmd) string {
	var s launch.Server
	must(t, s.Launch(cmd))
	t.Cleanup(s.Kill)
	listens := func() bool {
		conn, err := net.Dial("tcp", loopback+":"+port)
		return err == nil && conn.Close() == nil
	}
	if err := s.Await(t.Context(), 2*time.Minute, listens); err != nil {
		t.Fatalf("%s does not listen: %v\n%s", cmd.Path, err, s.Output.All())
	}
	return port
}

func writeConfig(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// startRabbitMQ shortens the interval at which it retries dead letters.
func startRabbitMQ(t *testing.T) (amqp, management string) {
	prefix, err := filepath.Abs(binDir + "/rabbitmq")
	must(t, err)
	mapper, distribution, port, dir := nextPort(t), nextPort(t), nextPort(t), t.TempDir()
	management = nextPort(t)
	start(t, mapper, exec.Command(prefix+"/bin/epmd", "-address", loopback, "-port", mapper))
	cmd := exec.Command(prefix + "/bin/rabbitmq-server")
	cmd.Env = append(os.Environ(), "PATH="+prefix+"/bin:"+os.Getenv("PATH"), "HOME="+dir,
		"ERL_EPMD_ADDRESS="+loopback, "ERL_EPMD_PORT="+mapper, "RABBITMQ_DIST_PORT="+distribution,
		"ERL_AFLAGS=-kernel inet_dist_use_interface {127,0,0,1}", "RABBITMQ_NODENAME=model@localhost",
		"RABBITMQ_MNESIA_BASE="+dir, "RABBITMQ_LOG_BASE="+dir,
		"RUNNING_UNDER_SYSTEMD=true", // the script then becomes the server, instead of starting a child
		"RABBITMQ_CONFIG_FILE="+writeConfig(t, "rabbitmq.conf", fmt.Sprintf(
			"listeners.tcp.default = %[1]s:%[2]s\ndistribution.listener.interface = %[1]s\n"+
				"management.tcp.ip = %[1]s\nmanagement.tcp.port = %[3]s\n", loopback, port, management)),
		"RABBITMQ_ENABLED_PLUGINS_FILE="+writeConfig(t, "enabled_plugins", "[rabbitmq_management].\n"),
		"RABBITMQ_ADVANCED_CONFIG_FILE="+writeConfig(t, "advanced.config",
			"[{rabbit, [{dead_letter_worker_publisher_confirm_timeout, 1000}]}].\n"))
	return start(t, port, cmd), management // plugins listen first
}

func startElasticMQ(t *testing.T) string {
	port := nextPort(t)
	config := writeConfig(t, "elasticmq.conf", fmt.Sprintf(`include classpath("application.conf")
node-address { host = "%[1]s", port = %[2]s }
rest-sqs { bind-hostname = "%[1]s", bind-port = %[2]s }
rest-stats.enabled = false
`, loopback, port))
	flags := append(launch.SmallJVM(), "-Dconfig.file="+config)
	return start(t, port, launch.Java(flags, binDir+"/elasticmq", "warn", "org.elasticmq.server.Main"))
}

func startMosquitto(t *testing.T) string {
	self, err := user.Current()
	must(t, err)
	port := nextPort(t)
	config := writeConfig(t, "mosquitto.conf", fmt.Sprintf(
		"listener %s %s\nallow_anonymous true\nset_tcp_nodelay true\nuser %s\nlog_dest none\n",
		port, loopback, self.Username))
	return start(t, port, exec.Command(binDir+"/mosquitto", "-c", config))
}
