package clusterinit

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirmq/weir/cmd/weir/internal/profile"
	"github.com/weirmq/weir/internal/config/sizes"
	"github.com/weirmq/weir/internal/config/yamlfile"
	"github.com/weirmq/weir/internal/zone"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
)

// The kinds of WAL, as --wal names them.
const (
	WALVolume = "volume"
	WALObject = "object"
)

const (
	// CADir is the directory with the CA's key and the records for adding nodes later. No running node needs it.
	CADir = "ca"
	// ConfigFile is the configuration in a node's directory.
	ConfigFile = "weir.yaml"
	// SharedDir lies beside the directories of nodes on one machine, and holds their store and WAL volumes.
	SharedDir = "shared-data"
	// ConfigDir stands for the directory of the file that contains it.
	ConfigDir = "${CONFIG_DIR}"

	adminUser     = "admin"
	passwordFile  = "admin.password"
	tokenFile     = "http.token"
	gossipFile    = "gossip.key"
	accessKeyFile = "access.key"
	storeFile     = "store.yaml"
	recordFile    = "cluster.json"

	javaFile       = "java.properties"
	librdkafkaFile = "librdkafka.properties"
	producerFile   = "librdkafka-producer.properties"
)

// sharedFiles are the secrets that every node has a copy of.
var sharedFiles = []string{passwordFile, tokenFile, gossipFile, accessKeyFile, storeFile}

// Options are the arguments of weir init. Errors name them by its flags.
type Options struct {
	Dir         string
	Hosts       []string
	Controllers int    // of the whole cluster; 0 for the default
	Store       string // the object store's URL or configuration file; "" for a directory on one machine
	WAL         string // "" for the default
	Budget      string // of the object WAL, as --wal-budget takes it; "" for the default
	Size        string // a name in package sizes; "" for none
	Retention   string // as --retention takes it; "" for the default
	Prices      string // a price table's file or built-in name; "" for the default
	Machine     string // a name in that table; "" for that of the size
	Routing     bool
	ZonalStores []string // each ZONE=URL or ZONE=FILE
	Subnets     zone.Subnets
	Fleet       Fleet
	ValidFor    time.Duration
	Now         time.Time
	// CheckCloud is thanosstore.Check, which links the cloud SDKs.
	CheckCloud func(*storefile.File) (objectstore.TLSConfig, error)
}

// Result describes what an operation wrote.
type Result struct {
	Dir        string
	Nodes      []Node
	Expires    time.Time
	WAL        string
	OneMachine bool
	OwnStore   bool // the store is in SharedDir
	OwnVolumes bool // the WAL volumes are in SharedDir
	// MayBeSelfHosted is set if the object WAL has the default budget on an S3 server that is no known cloud's.
	MayBeSelfHosted bool
	Warnings        []string
	// ZonalFile says that the nodes have the file of that name, and ZonalZones has the zones of the stores in it.
	ZonalFile  bool
	ZonalZones []string
	// FleetFlags complete the command that starts a broker from FleetDir; "" if the cluster has no fleet.
	FleetFlags string
	Size       sizes.Size // the zero value if the cluster has none
	OwnBudget  bool       // --wal-budget has replaced the budget of Size
	Machine    string     // in the nodes' files; "" if they name none
}

// record holds the choices made for a cluster's first nodes that nodes added later must share. It is stored in CADir.
type record struct {
	WAL      string `json:"wal"`
	Budget   string `json:"walBudget,omitempty"`
	OwnStore bool   `json:"ownStore"`

	Size      string `json:"size,omitempty"`
	Retention string `json:"retention,omitempty"`

	// Prices is the name of a built-in table, or pricesFile. Machine is empty if the size decides it.
	Prices  string `json:"prices,omitempty"`
	Machine string `json:"machine,omitempty"`

	// Shared is the path of SharedDir in the nodes' files; "" if its first nodes shared no directory.
	Shared string `json:"shared"`
	// Bootstrap has the IDs of the nodes in the clients' bootstrap.servers, which are the first controllers. It is empty
	// if an older release wrote the clients' files.
	Bootstrap []int `json:"bootstrapBrokers,omitempty"`

	Routing bool   `json:"zoneRouting,omitempty"`
	Subnets string `json:"zoneSubnets,omitempty"`

	// Zonal says that the nodes have a ZonalFile. ZonalZones has the zones of the stores that it was written with.
	Zonal      bool     `json:"zonalStores,omitempty"`
	ZonalZones []string `json:"zonalZones,omitempty"`

	Fleet Fleet `json:"fleet,omitzero"`
}

type cluster struct {
	record
	dir   string // absolute
	ca    *authority
	files map[string][]byte // sharedFiles
	nodes []Node
	size  sizes.Size // that record.Size names
}

// Create writes a new cluster into a directory that is empty or does not exist.
func Create(o Options) (Result, error) {
	c, err := plan(o)
	if err != nil {
		return Result{}, err
	}
	if entries, _ := os.ReadDir(c.dir); len(entries) > 0 { // if it cannot be read, the first write fails
		return Result{}, fmt.Errorf("%s is not empty, and weir init overwrites nothing; choose another --dir, or use "+
			"--add or --renew if it holds your cluster", o.Dir)
	}
	var t tree
	t.missingDirs(c.dir)
	caDir := filepath.Join(c.dir, CADir)
	t.dir(caDir)
	t.public(c.dir, ".gitignore", []byte("*\n"))
	t.keyPair(caDir, "ca", c.ca.keyPair)
	for _, name := range c.copiedFiles() {
		t.secret(caDir, name, c.files[name])
	}
	if err := errors.Join(c.addNodes(&t, c.nodes), c.addFleet(&t), c.addClient(&t)); err != nil {
		return Result{}, err
	}
	// Write the record last, so that Add refuses a directory that a crash left incomplete.
	data, err := json.Marshal(c.record)
	if err != nil {
		return Result{}, err
	}
	t.public(caDir, recordFile, data)
	return c.result(o.Dir, c.nodes), t.write()
}

func plan(o Options) (c *cluster, err error) {
	c = &cluster{files: map[string][]byte{
		passwordFile: randomSecret(), tokenFile: randomSecret(), accessKeyFile: randomSecret(),
		gossipFile: []byte(base64.StdEncoding.EncodeToString(randomBytes()) + "\n"),
	}}
	if c.dir, err = absoluteDir(o.Dir); err != nil {
		return nil, err
	}
	if c.nodes, err = place(nil, o.Hosts); err != nil {
		return nil, err
	}
	c.Routing, c.Subnets = o.Routing, o.Subnets.String()
	c.Fleet = o.Fleet
	if err := c.planZones(0); err != nil {
		return nil, err
	}
	quorum, wal := 3, WALObject
	if len(c.nodes) < quorum {
		quorum = 1
	}
	if err := appoint(c.nodes, 0, cmp.Or(o.Controllers, quorum)); err != nil {
		return nil, err
	}
	for _, n := range controllers(c.nodes) {
		c.Bootstrap = append(c.Bootstrap, n.ID)
	}
	if oneMachine(c.nodes) && !c.hasFleet() && o.Size == "" {
		wal = WALVolume
	}
	switch {
	case c.nodes[0].Loopback(): // the nodes run here, wherever their directories are put
		c.Shared = filepath.Join(c.dir, SharedDir)
	case oneMachine(c.nodes) && (len(c.nodes) > 1 || o.Store == ""):
		c.Shared = ConfigDir + "/../" + SharedDir
	}
	c.WAL, c.OwnStore = cmp.Or(o.WAL, wal), o.Store == ""
	if c.WAL != WALVolume && c.WAL != WALObject {
		return nil, fmt.Errorf("--wal %q: must be %s or %s", o.WAL, WALVolume, WALObject)
	}
	c.Retention = o.Retention
	if err := errors.Join(c.chooseBudget(o.Budget), c.chooseSize(o.Size)); err != nil {
		return nil, err
	}
	if err := errors.Join(c.choosePrices(o), c.chooseStore(o)); err != nil {
		return nil, err
	}
	if err := c.chooseZonalStores(o); err != nil {
		return nil, err
	}
	if err := c.checkFleet(); err != nil {
		return nil, err
	}
	ca, err := newCA(o.Now)
	if err != nil {
		return nil, err
	}
	c.ca, err = openAuthority(ca, o.Now, o.ValidFor)
	return c, err
}

func randomBytes() []byte {
	b := make([]byte, 32)
	_, _ = rand.Read(b) // it never fails
	return b
}

// randomSecret returns a secret in hexadecimal, which needs no escaping in a URL, a shell or a properties file.
func randomSecret() []byte { return fmt.Appendf(nil, "%x\n", randomBytes()) }

func absoluteDir(dir string) (string, error) {
	path, err := filepath.Abs(dir)
	if err != nil {
		return "", fmt.Errorf("--dir: %w", err)
	}
	// The path goes into configuration files, where a $ would be taken for a variable.
	if dir == "" || !utf8.ValidString(path) || strings.ContainsAny(path, "$\r\n") {
		return "", fmt.Errorf("--dir %q: expected a directory whose full path is UTF-8, without a $ or a line break", dir)
	}
	return path, nil
}

const storeAdvice = `nodes on different machines need an object store that they all reach; write a file like this ` +
	`(docs/reference/object-stores.md), and pass it as --objstore-config:

type: S3
config:
  bucket: weir
  endpoint: s3.eu-west-1.amazonaws.com
  region: eu-west-1

A URL such as s3://weir/production works in place of the file.
For several nodes on one machine, repeat one name instead, such as localhost`

func (c *cluster) chooseStore(o Options) (err error) {
	path := o.Store
	switch {
	case path == "" && !oneMachine(c.nodes):
		return errors.New(storeAdvice)
	case path == "":
		c.files[storeFile] = fmt.Appendf(nil, "type: FILESYSTEM\nconfig:\n  directory: %q\n", c.Shared+"/store")
		return nil
	case storefile.IsURL(path):
		file, err := storefile.ParseURL(path, os.Getenv)
		if err != nil {
			return fmt.Errorf("--objstore-config: %w", err)
		}
		c.files[storeFile] = file.YAML()
	default:
		if c.files[storeFile], err = yamlfile.ReadFile(path); err != nil {
			return fmt.Errorf("--objstore-config: %w", err)
		}
	}
	if err := c.checkStore(o); err != nil {
		return fmt.Errorf("--objstore-config %s: %w", path, err)
	}
	return nil
}

// checkStore refuses a store that some node could not use. It sends no request.
func (c *cluster) checkStore(o Options) error {
	if len(c.files[storeFile]) > yamlfile.BytesMax {
		return errors.New("the file is too large for an object store configuration")
	}
	file, err := storefile.Parse(c.files[storeFile])
	switch {
	case err != nil:
		return err
	case file.S3.IsDirectoryBucket():
		return errors.New("an S3 Express directory bucket can hold only the WAL; use a general purpose bucket")
	case c.OwnStore && oneMachine(c.nodes):
		return nil
	}
	return c.checkReach(o, file)
}

// checkReach refuses settings that would not lead every node to the same store.
func (c *cluster) checkReach(o Options, file *storefile.File) error {
	if file.Type == objectstore.TypeFilesystem && !oneMachine(c.nodes) {
		return errors.New("a FILESYSTEM store serves one machine only; nodes on different machines need a bucket")
	}
	tls, err := o.CheckCloud(file)
	if err != nil {
		return err
	}
	tls = cmp.Or(tls, file.S3.HTTP.TLS)
	for _, path := range []string{file.Filesystem.Directory, file.S3.SSE.KeyFile, tls.CAFile, tls.CertFile, tls.KeyFile} {
		if expanded, _ := storefile.ExpandHome(path); path != "" && !filepath.IsAbs(expanded) {
			return errors.New("it has a relative path, which would depend on where a node is started; make it absolute")
		}
	}
	return nil
}

// Add writes the directories of more nodes for the cluster in o.Dir.
func Add(o Options) (Result, error) {
	c, err := open(o)
	if err != nil {
		return Result{}, err
	}
	first := len(c.nodes)
	if c.nodes, err = place(c.nodes, o.Hosts); err != nil {
		return Result{}, err
	}
	if err := c.planZones(first); err != nil {
		return Result{}, err
	}
	if err := appoint(c.nodes, first, cmp.Or(o.Controllers, len(controllers(c.nodes)))); err != nil {
		return Result{}, err
	}
	if err := c.checkStore(o); err != nil {
		return Result{}, fmt.Errorf("%s: %w", filepath.Join(o.Dir, CADir, storeFile), err)
	}
	for i := range c.ZonalZones {
		if _, err := c.checkZonalStore(o, c.files[zonalStoreFile(i)]); err != nil {
			return Result{}, fmt.Errorf("%s: %w", filepath.Join(o.Dir, CADir, zonalStoreFile(i)), err)
		}
	}
	var t tree
	if err := c.addNodes(&t, c.nodes[first:]); err != nil {
		return Result{}, err
	}
	return c.result(o.Dir, c.nodes[first:]), t.write()
}

// Renew writes new certificates and keys for all nodes and the client, into a new directory that has their layout.
func Renew(o Options) (Result, error) {
	c, err := open(o)
	if err != nil {
		return Result{}, err
	}
	root := filepath.Join(o.Dir, o.Now.UTC().Format("renewed-20060102-150405"))
	var t tree
	t.dir(root)
	holders := slices.Clone(c.nodes)
	if c.hasFleet() {
		holders = append(holders, c.fleetNode())
	}
	for _, n := range holders {
		if err := c.addNodeKey(&t, filepath.Join(root, n.Name()), n); err != nil {
			return Result{}, err
		}
	}
	if err := c.addAdminKey(&t, filepath.Join(root, profile.ClientDir)); err != nil {
		return Result{}, err
	}
	return c.result(root, c.nodes), t.write()
}

// open reads a cluster from its CADir.
func open(o Options) (c *cluster, err error) {
	c = &cluster{files: map[string][]byte{}}
	if c.dir, err = absoluteDir(o.Dir); err != nil {
		return nil, err
	}
	dir := filepath.Join(o.Dir, CADir)
	if err := readJSON(filepath.Join(dir, recordFile), &c.record); err != nil {
		return nil, fmt.Errorf("%w; set --dir to the directory that weir init wrote, with its %s directory", err, CADir)
	}
	if err := c.chooseSize(c.Size); err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, recordFile), err)
	}
	for _, name := range slices.Concat(c.copiedFiles(), []string{"ca.crt", "ca.key"}) {
		if c.files[name], err = os.ReadFile(filepath.Join(dir, name)); err != nil {
			return nil, err
		}
	}
	if err := c.readZonalStoreFiles(dir); err != nil {
		return nil, err
	}
	for {
		n := Node{ID: len(c.nodes) + 1}
		err := readJSON(filepath.Join(dir, n.Name()+".json"), &n)
		if errors.Is(err, fs.ErrNotExist) && len(c.nodes) > 0 {
			break
		}
		if err != nil {
			return nil, err
		}
		c.nodes = append(c.nodes, n)
	}
	records, _ := fs.Glob(os.DirFS(dir), "node-*.json") // the pattern is valid
	if len(records) > len(c.nodes) {
		return nil, fmt.Errorf("%s lacks node-%d.json; restore it from a backup, even if that node is retired",
			dir, len(c.nodes)+1)
	}
	c.ca, err = openAuthority(keyPair{c.files["ca.crt"], c.files["ca.key"]}, o.Now, o.ValidFor)
	return c, err
}

func readJSON[T record | Node](path string, into *T) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, into); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

func (c *cluster) result(dir string, nodes []Node) Result {
	return Result{
		Dir: dir, Nodes: nodes, Expires: c.ca.until, WAL: c.WAL, OneMachine: oneMachine(c.nodes), OwnStore: c.OwnStore,
		OwnVolumes:      c.Shared != "" && c.WAL == WALVolume && nodes[0].sharesMachine(c.nodes[0]),
		MayBeSelfHosted: c.mayBeSelfHosted(),
		Warnings: slices.Concat(
			c.warnings(), c.zoneWarnings(), c.zonalWarnings(), c.fleetWarnings(), c.sizeWarnings()),
		ZonalFile:  c.Zonal,
		ZonalZones: c.ZonalZones,
		FleetFlags: c.fleetFlags(),
		Size:       c.size,
		OwnBudget:  c.Budget != "",
		Machine:    c.machine(),
	}
}

// warnings describes the choices that are valid, but probably a mistake for a cluster on several machines.
func (c *cluster) warnings() (list []string) {
	if oneMachine(c.nodes) {
		return nil
	}
	voters := controllers(c.nodes)
	for _, n := range voters {
		if 2*len(controllers(c.neighbours(n))) >= len(voters) {
			list = append(list, fmt.Sprintf("the cluster stops while %s is down, because controller quorum needs it; "+
				"put three controllers on three machines", n.Host))
			break
		}
	}
	if file, err := storefile.Parse(c.files[storeFile]); err == nil {
		if endpoint, err := parseHost(file.S3.Endpoint); err == nil && endpoint.Loopback() {
			list = append(list, "the object store's endpoint is a loopback address; it must reach the same bucket "+
				"on every machine")
		}
	}
	return list
}
