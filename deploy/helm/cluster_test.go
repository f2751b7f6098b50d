//go:build integration

package helm_test

import (
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
)

const password = "test-password"

var (
	controllers = []string{"weir-controller-0", "weir-controller-1", "weir-controller-2"}
	clusterID   = regexp.MustCompile(`weir ready: .*, cluster (\S+), node`)
)

// release is a running installation of testdata/secure.yaml.
type release struct {
	*kubelet
	clientCA *tlstest.CA
	probes   *http.Client
	port     string   // of the listener that clients use
	records  []string // acknowledged so far
}

func installRelease(t *testing.T, n *namespace, args ...string) *release {
	store := launch.Gateway{Dir: t.TempDir()}
	require.NoError(t, store.Start(t.Context()))
	t.Cleanup(store.Kill)
	r := &release{port: "9092", clientCA: tlstest.NewCA(t, "clients"), kubelet: &kubelet{
		namespace: n, dir: t.TempDir(), ips: map[string]string{}, running: map[string]*process{}, held: map[string]bool{},
	}}
	r.probes = &http.Client{Transport: &http.Transport{TLSClientConfig: trusting(t, r.clientCA)}, Timeout: waitTimeout}
	for name, ca := range map[string]*tlstest.CA{"client-tls": r.clientCA, "cluster-tls": tlstest.NewCA(t, "cluster")} {
		files := ca.Issue(name, func(c *x509.Certificate) {
			for number := range 16 {
				c.IPAddresses = append(c.IPAddresses, podIP(number))
			}
		})
		n.secret(name, map[string]string{
			"tls.crt": readFile(t, files.Cert), "tls.key": readFile(t, files.Key), "ca.crt": readFile(t, files.CA),
		})
	}
	n.secret("objstore", map[string]string{
		"objstore.yaml": fmt.Sprintf("type: S3\nconfig: {bucket: weir, endpoint: %q, insecure: true}\n", store.Addr),
	})
	n.secret("credentials", map[string]string{
		"AWS_ACCESS_KEY_ID": launch.AccessKey, "AWS_SECRET_ACCESS_KEY": launch.SecretKey, "AWS_EC2_METADATA_DISABLED": "true",
	})
	n.secret("admin", map[string]string{"password": password})
	n.secret("http-token", map[string]string{"token": "test-token-of-the-http-port"})
	n.helm(append([]string{"install", "weir", "weir", imageAndStore, "--values=testdata/secure.yaml"}, args...)...)
	return r
}

// awaitReady waits until the pods pass their probes, and returns the id of the one cluster that they belong to.
func (r *release) awaitReady(pods ...string) (cluster string) {
	r.t.Helper()
	for _, name := range pods {
		r.await(name+" to be ready", func() bool {
			p := r.running[name]
			if p == nil || !p.killedAt.IsZero() || !clusterID.MatchString(p.Output.All()) {
				return false
			}
			return p.passes(r.probes, p.pod.Spec.Containers[0].ReadinessProbe)
		})
		r.requireLive(name)
		id := clusterID.FindStringSubmatch(r.running[name].Output.All())[1]
		require.Contains(r.t, []string{"", id}, cluster)
		cluster = id
	}
	return cluster
}

func (r *release) requireLive(name string) {
	p := r.running[name]
	require.True(r.t, p.passes(r.probes, p.pod.Spec.Containers[0].StartupProbe), name)
	require.True(r.t, p.passes(r.probes, p.pod.Spec.Containers[0].LivenessProbe), name)
}

// exec is kubectl exec.
func (r *release) exec(pod string, args ...string) (string, error) {
	cmd := exec.Command(weirBinary, append(args, "--cluster="+r.running[pod].ip+":9192")...)
	cmd.Env = r.running[pod].env
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// stop deletes pods, and keeps their replacements from starting.
func (r *release) stop(pods ...string) {
	for _, name := range pods {
		r.held[name] = true
		r.call("DELETE", "pods/"+name, "")
	}
	for _, name := range pods {
		r.await(name+" to stop", func() bool { return r.running[name] == nil })
	}
}

func (r *release) client(broker string) *kgo.Client {
	client, err := kgo.NewClient(kgo.SeedBrokers(r.running[broker].ip+":"+r.port),
		kgo.DialTLSConfig(trusting(r.t, r.clientCA)),
		kgo.SASL(scram.Auth{User: "admin", Pass: password}.AsSha512Mechanism()), kgo.DefaultProduceTopic("orders"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(r.t, err)
	return client
}

// produceAndConsume writes to each partition through a broker, and then reads every record written so far.
func (r *release) produceAndConsume(broker string) {
	ctx, cancel := context.WithTimeout(r.t.Context(), waitTimeout)
	defer cancel()
	client := r.client(broker)
	defer client.Close()
	if r.records == nil {
		_, err := kadm.NewClient(client).CreateTopic(ctx, 4, 1, nil, "orders")
		require.NoError(r.t, err)
	}
	var batch []*kgo.Record
	for i := range int32(100) {
		value := strconv.Itoa(len(r.records))
		batch, r.records = append(batch, &kgo.Record{Partition: i % 4, Value: []byte(value)}), append(r.records, value)
	}
	require.NoError(r.t, client.ProduceSync(ctx, batch...).FirstErr())
	client.AddConsumeTopics("orders")
	var got []string
	for len(got) < len(r.records) {
		fetches := client.PollFetches(ctx)
		require.NoError(r.t, fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) { got = append(got, string(record.Value)) })
	}
	require.ElementsMatch(r.t, r.records, got)
}

func testCluster(t *testing.T, n *namespace) {
	r := installRelease(t, n)
	cluster := r.awaitReady(append(controllers, "weir-broker-100", "weir-fleet-0")...)
	r.produceAndConsume("weir-broker-100")

	// A deleted broker drains, and its replacement has the same id and an empty disk.
	drained := r.running["weir-broker-100"]
	r.stop("weir-broker-100")
	require.Contains(t, drained.Output.All(), "draining")
	require.NotContains(t, drained.Output.All(), "not drained")
	r.produceAndConsume("weir-fleet-0")
	clear(r.held)
	r.awaitReady("weir-broker-100")
	require.Contains(t, r.running["weir-broker-100"].Output.All(), "node 100,")

	// The autoscaler replaces a deleted fleet broker.
	r.call("DELETE", "pods/weir-fleet-0", "")
	var replacement string
	r.await("another fleet broker", func() bool {
		for name, p := range r.running {
			if strings.HasPrefix(name, "weir-fleet-") && p.killedAt.IsZero() {
				replacement = name
			}
		}
		return replacement != ""
	})
	r.awaitReady(replacement)
	r.produceAndConsume(replacement)

	r.stop("weir-broker-100")
	r.held["weir-fleet-0"], r.held["weir-fleet-1"], r.held["weir-fleet-2"] = true, true, true
	r.stop(replacement)
	r.loseFirstVolume(cluster)
	clear(r.held)
	require.Equal(t, cluster, r.awaitReady("weir-broker-100"))
	r.produceAndConsume("weir-broker-100")

	// Every broker is killed, and the replacements have empty disks.
	for name, p := range r.running {
		if !strings.HasPrefix(name, "weir-controller-") {
			p.Kill()
			delete(r.running, name)
			r.call("DELETE", "pods/"+name, "")
			r.finishDeletion(name)
		}
	}
	r.awaitReady("weir-broker-100")
	r.produceAndConsume("weir-broker-100")
}

// loseFirstVolume restarts the forming controller with an empty volume while the others are down.
func (r *release) loseFirstVolume(cluster string) {
	r.stop(controllers...)
	require.NoError(r.t, os.RemoveAll(filepath.Join(r.dir, "data-weir-controller-0")))
	r.held[controllers[0]] = false
	r.await("the first controller to wait for the others", func() bool {
		p := r.running[controllers[0]]
		return p != nil && strings.Contains(p.Output.All(), "waiting to join a cluster")
	})
	first := r.running[controllers[0]]
	r.requireLive(controllers[0])
	require.False(r.t, first.passes(r.probes, first.pod.Spec.Containers[0].ReadinessProbe))
	r.held[controllers[1]], r.held[controllers[2]] = false, false
	r.await("the first controller to join", func() bool { return clusterID.MatchString(first.Output.All()) })
	r.awaitReady(controllers[1:]...)
	require.False(r.t, first.passes(r.probes, first.pod.Spec.Containers[0].ReadinessProbe),
		"a controller without a vote must block rollouts and evictions")
	out, err := r.exec(controllers[1], "cluster", "remove", "0")
	require.NoError(r.t, err, out)
	require.Equal(r.t, cluster, r.awaitReady(controllers...))
}
