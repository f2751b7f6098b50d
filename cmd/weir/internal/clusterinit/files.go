package clusterinit

import (
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/cmd/weir/internal/profile"
)

// addNodes adds the directory and the record of each node.
func (c *cluster) addNodes(t *tree, nodes []Node) error {
	for _, n := range nodes {
		if err := c.addNodeDir(t, n, c.nodeHeader(n)); err != nil {
			return err
		}
		data, err := json.Marshal(n)
		if err != nil {
			return err
		}
		t.public(filepath.Join(c.dir, CADir), n.Name()+".json", data)
	}
	return nil
}

// addNodeDir adds a node's directory. Its configuration begins with header.
func (c *cluster) addNodeDir(t *tree, n Node, header string) error {
	dir := filepath.Join(c.dir, n.Name())
	if err := c.addNodeKey(t, dir, n); err != nil {
		return err
	}
	t.public(dir, "ca.crt", c.ca.cert)
	for _, name := range c.copiedFiles() {
		t.secret(dir, name, c.files[name])
	}
	config := header + c.nodeZone(n) + c.nodeFleet(n) + c.nodeStorage(n) + nodeSecurity + c.nodeProtocols(n)
	t.public(dir, ConfigFile, []byte(config+c.priceSettings()+c.sizeSettings()+c.sizeMachineSetting()))
	return nil
}

func (c *cluster) addNodeKey(t *tree, dir string, n Node) error {
	pair, err := c.ca.issueNode(n)
	t.dir(dir)
	t.keyPair(dir, "node", pair)
	return err
}

func (c *cluster) addAdminKey(t *tree, dir string) error {
	pair, err := c.ca.issueAdmin()
	t.dir(dir)
	t.keyPair(dir, adminUser, pair)
	return err
}

const keysHelp = "# The keys are the flags of weir server. " + ConfigDir + " is the directory of this file.\n\n"

func (c *cluster) nodeHeader(n Node) string {
	var b strings.Builder
	line := func(format string, args ...any) { b.WriteString(fmt.Sprintf(format, args...) + "\n") }
	line("# Start this node with: weir server --config %s", ConfigFile)
	b.WriteString(keysHelp)
	line("node-id: %d", n.ID)
	if n.Controller {
		line("roles: [controller, broker]")
		line("form-node: 1")
	} else {
		line("roles: [broker]")
	}
	b.WriteString(c.peers())
	line("listen: %q", n.bindAddress(0))
	line("advertise: %q", n.Kafka())
	line("cluster-listen: %q", n.bindAddress(clusterOffset))
	line("cluster-advertise: %q", n.Cluster())
	if !n.Loopback() { // a firewall needs a fixed port
		line("gossip-listen: %q", n.bindAddress(gossipOffset))
	}
	line("http: %q", n.bindAddress(httpOffset))
	return b.String()
}

// peers returns the lines that name other nodes.
func (c *cluster) peers() string {
	text := "join: " + addressList(controllers(c.nodes), Node.Cluster) + "\n\n"
	if len(c.Bootstrap) > 0 {
		text += "# The nodes in the clients' bootstrap.servers. If a client lists another node, add it here on every node.\n"
		text += "bootstrap-brokers: " + strings.ReplaceAll(fmt.Sprint(c.Bootstrap), " ", ", ") + "\n\n"
	}
	return text
}

const sharedMemoryHelp = "# Below the defaults, because several nodes share this machine.\n"

func (c *cluster) nodeStorage(n Node) string {
	text := `
data: ${CONFIG_DIR}/data
objstore-config: ${CONFIG_DIR}/store.yaml
# volume: the lowest latency, but a record's only copy is on this machine until it is uploaded.
# object: each acknowledgement waits for the object store, and any broker can take over.
wal: ` + c.WAL + "\n" + c.budgetSetting() + c.zonalSetting()
	if c.Shared != "" && n.sharesMachine(c.nodes[0]) {
		text += fmt.Sprintf("volumes: %q\n", c.Shared+"/volumes")
	}
	if len(c.neighbours(n)) > 1 && !c.hasSize() {
		text += sharedMemoryHelp + "memory: 512MiB\nwal-size: 256MiB\n"
	}
	if c.Retention != "" {
		text += "retention: " + c.Retention + "\n"
	}
	return text
}

// neighbours returns the nodes of a node's machine, including itself.
func (c *cluster) neighbours(n Node) []Node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(other Node) bool { return !n.sharesMachine(other) })
}

const nodeSecurity = `
tls-cert: ${CONFIG_DIR}/node.crt
tls-key: ${CONFIG_DIR}/node.key
# PLAIN checks the same passwords, inside TLS. librdkafka before 2.6.1 needs it.
sasl-mechanisms: [SCRAM-SHA-256, SCRAM-SHA-512, PLAIN]
sasl-bootstrap-user: admin
sasl-bootstrap-password-file: ${CONFIG_DIR}/admin.password
access-key-file: ${CONFIG_DIR}/access.key
acls: true
acl-super-users: User:admin

cluster-tls-ca: ${CONFIG_DIR}/ca.crt
cluster-tls-cert: ${CONFIG_DIR}/node.crt
cluster-tls-key: ${CONFIG_DIR}/node.key
gossip-key-file: ${CONFIG_DIR}/gossip.key

http-tls-cert: ${CONFIG_DIR}/node.crt
http-tls-key: ${CONFIG_DIR}/node.key
http-token-file: ${CONFIG_DIR}/http.token
`

func (c *cluster) nodeProtocols(n Node) string {
	var text strings.Builder
	text.WriteString("\n# Uncomment a line to serve that protocol, with the same TLS, users and ACLs.\n")
	for _, p := range []struct {
		name string
		port int
	}{
		{"amqp", 5671}, {"amqp-management", 15671}, {"mqtt", 8883}, {"sqs", 9324}, {"mns", 9424}, {"rocketmq", 8081},
		{"remoting", 10911}, // the name server's usual 9876 is among the ports of zone routing
	} {
		port := strconv.Itoa(p.port + max(0, slices.Index(c.neighbours(n), n))) // a fleet broker is not listed
		fmt.Fprintf(&text, "#%s-listen: %q\n", p.name, net.JoinHostPort(n.bindHost(), port))
	}
	return text.String()
}

func addresses(nodes []Node, address func(Node) string) (list []string) {
	for _, n := range nodes {
		list = append(list, address(n))
	}
	return list
}

// addressList returns a YAML list. An IPv6 address needs the quotes.
func addressList(nodes []Node, address func(Node) string) string {
	return `["` + strings.Join(addresses(nodes, address), `", "`) + `"]`
}

const profileText = `# The weir CLI's profile for this cluster. The keys are its connection flags, and paths start here.
broker: %s
tls-ca: ca.crt
user: admin
password-file: admin.password

cluster: %s
cluster-tls-ca: ca.crt
cluster-tls-cert: admin.crt
cluster-tls-key: admin.key

http: %s
http-tls-ca: ca.crt
http-token-file: http.token
`

func (c *cluster) addClient(t *tree) error {
	dir := filepath.Join(c.dir, profile.ClientDir)
	if err := c.addAdminKey(t, dir); err != nil {
		return err
	}
	t.public(dir, "ca.crt", c.ca.cert)
	t.secret(dir, passwordFile, c.files[passwordFile])
	t.secret(dir, tokenFile, c.files[tokenFile])
	// The profile holds no secret, but the CLI finds it by itself only if it is private.
	t.secret(dir, profile.FileName, fmt.Appendf(nil, profileText, addressList(c.nodes, Node.Kafka),
		addressList(controllers(c.nodes), Node.Cluster), addressList(c.nodes, Node.Console)))
	client := kafkaClient{
		user: adminUser, password: strings.TrimSpace(string(c.files[passwordFile])), tls: true, ca: c.ca.cert,
		brokers:       strings.Join(addresses(controllers(c.nodes), Node.Kafka), ","),
		javaMechanism: "SCRAM-SHA-512", librdkafkaMechanism: "PLAIN", advice: adminAdvice,
		settings: map[string]string{
			javaFile:       c.javaRetrySettings() + c.javaProducerSettings() + c.clientZone(),
			librdkafkaFile: c.librdkafkaSettings() + c.clientZone(),
			producerFile:   c.librdkafkaProducerSettings() + c.clientZone(),
		},
	}
	client.addFiles(t, dir)
	return nil
}
