//go:build integration

package helm_test

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/fleet/kubefleet"
	"github.com/weirmq/weir/internal/harness/launch"
)

type pod struct {
	Metadata struct {
		Name, UID, DeletionTimestamp string
		DeletionGracePeriodSeconds   int
		Labels                       map[string]string
	}
	Spec struct {
		Hostname, Subdomain, ServiceAccountName string
		EnableServiceLinks                      bool
		NodeSelector                            map[string]string
		Containers                              []container
		Volumes                                 []struct {
			Name                  string
			Secret                *struct{ SecretName string }
			PersistentVolumeClaim *struct{ ClaimName string }
			Projected             *struct{}
		}
	}
}

// node stands in for the scheduler. It deals the pods of a StatefulSet to the zones in turn.
func (p pod) node() string {
	ordinal, _ := strconv.Atoi(p.Metadata.Labels["apps.kubernetes.io/pod-index"])
	return cmp.Or(p.Spec.NodeSelector[kubefleet.ZoneLabel], zones[ordinal%len(zones)])
}

type containerPort struct {
	Name          string
	ContainerPort int
}

type container struct {
	Ports []containerPort
	Image string
	Args  []string
	Env   []struct {
		Name, Value string
		ValueFrom   struct{ FieldRef struct{ FieldPath string } }
	}
	EnvFrom                                     []struct{ SecretRef struct{ Name string } }
	VolumeMounts                                []struct{ Name, MountPath string }
	StartupProbe, LivenessProbe, ReadinessProbe probe
}

type probe struct{ HTTPGet struct{ Path, Scheme string } }

// kubelet runs the pods of a namespace as local processes. Each pod has its own loopback address, which replaces its
// DNS name and the wildcard in its listen addresses. Directories replace its mounts.
type kubelet struct {
	*namespace
	dir     string
	ips     map[string]string // by DNS name
	running map[string]*process
	held    map[string]bool // pods that must not start yet
}

type process struct {
	*launch.Server
	pod      pod
	ip       string
	env      []string
	killedAt time.Time // when its grace period ends; zero before SIGTERM
}

// podIP avoids the addresses of another run of this test.
func podIP(number int) net.IP {
	return net.IPv4(127, byte(1+os.Getpid()>>8%250), byte(os.Getpid()), byte(number))
}

func (k *kubelet) resolve(name string) string {
	if k.ips[name] == "" {
		k.ips[name] = podIP(len(k.ips) + 1).String()
	}
	return k.ips[name]
}

// sync starts new pods and stops deleted ones. Any other exit, and any unclean one, fails the test.
func (k *kubelet) sync() {
	for _, pod := range k.pods("") {
		name, deleted := pod.Metadata.Name, pod.Metadata.DeletionTimestamp != ""
		switch p := k.running[name]; {
		case p == nil && !k.held[name] && !deleted:
			k.scheduleOn(name, pod.node())
			k.running[name] = k.run(pod)
		case p == nil:
		case !deleted:
			require.True(k.t, p.Running(), "%s exited", name)
		case p.killedAt.IsZero():
			p.killedAt = time.Now().Add(time.Duration(pod.Metadata.DeletionGracePeriodSeconds) * time.Second)
			require.NoError(k.t, p.Signal(syscall.SIGTERM))
		case !p.Running() || time.Now().After(p.killedAt):
			p.Kill()
			require.True(k.t, p.Wait().Success(), "%s ended with %s", name, p.Wait())
			delete(k.running, name)
			k.finishDeletion(name)
		}
	}
}

func (k *kubelet) await(what string, done func() bool) {
	k.t.Helper()
	eventually(k.t, what, func() bool { k.sync(); return done() })
}

func (k *kubelet) secretData(name string) map[string][]byte {
	return decode[struct{ Data map[string][]byte }](k.t, k.call("GET", "secrets/"+name, "")).Data
}

// mount prepares the pod's volumes, and returns what replaces each mount path.
func (k *kubelet) mount(pod pod) *strings.Replacer {
	dirs := map[string]string{}
	for _, v := range pod.Spec.Volumes {
		dirs[v.Name] = filepath.Join(k.dir, pod.Metadata.UID, v.Name)
		switch {
		case v.PersistentVolumeClaim != nil:
			dirs[v.Name] = filepath.Join(k.dir, v.PersistentVolumeClaim.ClaimName)
		case v.Projected != nil:
			k.mountServiceAccount(pod.Spec.ServiceAccountName, dirs[v.Name])
		case v.Secret != nil:
			for key, value := range k.secretData(v.Secret.SecretName) {
				writeFile(k.t, dirs[v.Name], key, string(value))
			}
		}
	}
	var pairs []string
	for _, m := range pod.Spec.Containers[0].VolumeMounts {
		pairs = append(pairs, m.MountPath, dirs[m.Name])
	}
	return strings.NewReplacer(pairs...)
}

func (k *kubelet) run(pod pod) *process {
	require.False(k.t, pod.Spec.EnableServiceLinks, "service links would set WEIR_ variables")
	c, mounts, domain := pod.Spec.Containers[0], k.mount(pod), "."+k.name+".svc.cluster.local"
	host, port, _ := net.SplitHostPort(k.addr)
	p := &process{pod: pod, ip: k.resolve(pod.Spec.Hostname + "." + pod.Spec.Subdomain + domain), env: []string{
		"KUBERNETES_SERVICE_HOST=" + host, "KUBERNETES_SERVICE_PORT=" + port,
		"WEIR_KUBERNETES_SERVICE_ACCOUNT=" + mounts.Replace(kubefleet.ServiceAccountDir),
	}}
	for _, from := range c.EnvFrom {
		for key, value := range k.secretData(from.SecretRef.Name) {
			p.env = append(p.env, key+"="+string(value))
		}
	}
	fields := map[string]string{
		"metadata.name": pod.Metadata.Name, "metadata.uid": pod.Metadata.UID,
		"spec.nodeName": pod.node(), "status.podIP": p.ip,
	}
	for key, value := range pod.Metadata.Labels {
		fields["metadata.labels['"+key+"']"] = value
	}
	var references []string
	for _, e := range c.Env {
		value := mounts.Replace(e.Value) + fields[e.ValueFrom.FieldRef.FieldPath]
		p.env, references = append(p.env, e.Name+"="+value), append(references, "$("+e.Name+")", value)
	}
	names := regexp.MustCompile(`[\w-]+\.[\w-]+` + regexp.QuoteMeta(domain))
	wildcards := strings.NewReplacer("=:", "="+p.ip+":", "//:", "//"+p.ip+":")
	var args []string
	for _, arg := range c.Args {
		arg = names.ReplaceAllStringFunc(strings.NewReplacer(references...).Replace(arg), k.resolve)
		args = append(args, wildcards.Replace(mounts.Replace(arg)))
	}
	p.Server = start(k.t, pod.Metadata.Name, p.env, weirBinary, args...)
	return p
}

func (p *process) passes(client *http.Client, probe probe) bool {
	url := fmt.Sprintf("%s://%s:9644%s", strings.ToLower(probe.HTTPGet.Scheme), p.ip, probe.HTTPGet.Path)
	status, _ := request(client, "", "GET", url, "")
	return status == http.StatusOK
}
