package tools

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/clusterinit"
	"github.com/weirmq/weir/cmd/weir/internal/profile"
	"github.com/weirmq/weir/cmd/weir/internal/server"
	"github.com/weirmq/weir/objectstore/storefile"
)

type initFlags struct {
	clusterinit.Options
	add, renew bool
	resize     string
	retention  cli.RetentionAge
	subnets    server.SubnetsFlag
	scale      server.ScaleRange
}

func initCommand(clouds server.Clouds) *cobra.Command {
	o := initFlags{CheckCloud: clouds.CheckStoreFile}
	cmd := &cobra.Command{
		Use: "init [ZONE=]HOST...", Short: "Write the certificates, secrets and configuration of a secure cluster",
		Long: `Write a private CA, a directory for each node, and a client profile. Each node then starts with
weir server --config FILE, with TLS, SCRAM, ACLs and the HTTP token on. Only --resize changes
existing files.

A HOST is the DNS name or IP address at which clients and other nodes reach a node. Repeat it for
several nodes on one machine. HOST:PORT sets the Kafka port (default: the first from 9092 that no other
node uses); the cluster, gossip and HTTP ports are 100, 200 and 552 higher.

ZONE=HOST gives a node its availability zone, and spreads the controllers over the zones.

Nodes on different machines need a shared object store, and one of these WALs:
  object  each acknowledgement waits for the store, and any broker can take over from a lost machine
  volume  the lowest latency, but no failover, and a lost disk takes the newest records with it

With the object WAL, --zonal-store names fast single-zone stores that shorten the wait.

The recommended cluster has one node in each of three zones, --zone-routing, and spot brokers for the
peaks. On AWS, --scale makes the nodes launch those from Auto Scaling groups, and writes one more
directory, which those brokers share. The template of docs/operate/aws.md prints the whole command.

` + sizesHelp(),
		Example: `  weir init localhost localhost localhost
  weir init a.example.com b.example.com c.example.com --objstore-config store.yaml
  weir init a=localhost b=localhost c=localhost --zone-routing
  weir init us-east-1a=10.0.0.5 us-east-1b=10.0.16.5 us-east-1c=10.0.32.5 --objstore-config s3://my-bucket \
    --zone-routing --scale 0..30 --fleet-domain ec2.internal \
    --aws-spot-group us-east-1a=spot-a,us-east-1b=spot-b,us-east-1c=spot-c
  weir init a=10.0.0.5 b=10.0.16.5 c=10.0.32.5 --objstore-config s3://my-bucket --zone-routing --size small
  weir init --resize medium
  weir init --add d.example.com
  weir init --renew`,
		RunE: o.run,
	}
	f := cmd.Flags()
	f.StringVar(&o.Dir, "dir", profile.DefaultDir, "directory to write; new or empty, except with --add, --renew and "+
		"--resize")
	f.StringVar(&o.Store, "objstore-config", "",
		"object store URL or configuration FILE, for each node (default: a directory, on one machine only)")
	f.StringVar(&o.WAL, "wal", "", "volume or object (default: volume on one machine, object on several)")
	f.StringVar(&o.Budget, "wal-budget", "", "with the object WAL: the PUTs a second that each broker may make, or none "+
		"for a store without request fees, such as self-hosted S3 (default: 10, and none on a directory)")
	f.StringArrayVar(&o.ZonalStores, "zonal-store", nil, "with the object WAL: a fast single-zone store, as ZONE=URL or "+
		"ZONE=FILE; repeat it for two or three zones")
	f.IntVar(&o.Controllers, "controllers", 0,
		"how many of all nodes are also controllers (default: 3, or 1 of fewer nodes; with --add, no more)")
	f.BoolVar(&o.Routing, "zone-routing", false,
		"carry Kafka clients' records between zones through the object store, which costs less and adds latency")
	f.Var(&o.subnets, "zone-subnets", "zones of clients by address, as ZONE=CIDR,…")
	f.Var(&o.scale, "scale", "minimum and maximum number of autoscaled brokers on AWS, such as 0..30")
	f.StringVar(&o.Fleet.SpotGroups, "aws-spot-group", "",
		"with --scale: Auto Scaling group of spot brokers, or with several zones ZONE=NAME,ZONE=NAME")
	f.StringVar(&o.Fleet.OnDemandGroups, "aws-on-demand-group", "",
		"with --scale: the same for on-demand brokers, which run while AWS has no spot capacity")
	f.StringVar(&o.Fleet.Domain, "fleet-domain", "",
		"with --scale: domain of those brokers' private DNS names, for their certificate, such as ec2.internal")
	f.DurationVar(&o.ValidFor, "valid-for", 730*24*time.Hour, "lifetime of the certificates, such as 90d")
	o.sizeFlags(f)
	f.BoolVar(&o.add, "add", false, "add the hosts to the cluster in --dir")
	f.BoolVar(&o.renew, "renew", false, "write new certificates for the cluster in --dir")
	return cmd
}

func (o *initFlags) run(cmd *cobra.Command, hosts []string) error {
	o.Hosts, o.Subnets, o.Now = hosts, o.subnets.Subnets, time.Now()
	o.Fleet.Min, o.Fleet.Max = o.scale.Min, o.scale.Max
	write, report := clusterinit.Create, createdText
	if err := o.checkSizeFlags(cmd.Flags(), hosts); err != nil {
		return err
	}
	switch {
	case o.resize != "":
		write, report = clusterinit.Resize, resizedText
	case cmd.Flags().Changed("controllers") && o.Controllers == 0:
		return errors.New("--controllers 0: a cluster needs at least one")
	case (o.add || o.renew) && (o.Store != "" || o.WAL != ""):
		return errors.New("--objstore-config and --wal apply only to a new cluster; added nodes get those of the first")
	case (o.add || o.renew) && len(o.ZonalStores) > 0:
		return errors.New("--zonal-store applies only to a new cluster; edit the " + clusterinit.ZonalFile +
			" of each node, or set zonal-stores in its " + clusterinit.ConfigFile)
	case (o.add || o.renew) && o.Budget != "":
		return errors.New("--wal-budget applies only to a new cluster; change it with weir config alter")
	case (o.add || o.renew) && (cmd.Flags().Changed("zone-routing") || cmd.Flags().Changed("zone-subnets")):
		return errors.New("--zone-routing and --zone-subnets apply only to a new cluster; added nodes get those of the first")
	case (o.add || o.renew) && o.Fleet != clusterinit.Fleet{}:
		return errors.New("--scale, --fleet-domain and the groups apply only to a new cluster; edit each controller's " +
			clusterinit.ConfigFile)
	case o.renew && (o.add || len(hosts) > 0 || o.Controllers != 0):
		return errors.New("--renew covers all nodes, and takes no hosts, --add or --controllers")
	case o.renew:
		write, report = clusterinit.Renew, renewedText
	case o.add:
		write, report = clusterinit.Add, addedText
	}
	// Ctrl-C must not leave half of the files. A second one ends the process.
	_, cancel := cli.Interrupted(cmd)
	defer cancel()
	result, err := write(o.Options)
	if err != nil {
		return err
	}
	text := report(result)
	if storefile.IsURL(o.Store) && !strings.HasPrefix(strings.ToLower(o.Store), "file:") {
		text += urlNote
	}
	_, err = io.WriteString(cmd.OutOrStdout(), text)
	return err
}

const urlNote = `Each node's store.yaml holds the settings of the URL, with an Azure or OSS key from this environment.
For any other credentials, such as those of S3, each node looks in its own environment.
`

// shellPath joins a path and quotes it for a command that the user will paste.
func shellPath(elements ...string) string { return cli.ShellQuote(filepath.Join(elements...)) }

// startText says how to start the nodes, and what the choice of storage means.
func startText(r clusterinit.Result) string {
	var text, commands string
	how, parent := "Start each node, in its own terminal or with & at the end:\n", r.Dir
	if !r.Nodes[0].Loopback() {
		how, parent = "Copy each node's directory to its host, and start it there:\n", ""
	}
	for _, n := range r.Nodes {
		roles := "broker"
		if n.Controller {
			roles = "controller and broker"
		}
		if n.Zone != "" {
			roles += " in zone " + n.Zone
		}
		text += fmt.Sprintf("Wrote %s for %s, a %s.\n", shellPath(r.Dir, n.Name()), n.Kafka(), roles)
		if n.RoutingPort != 0 {
			text += fmt.Sprintf("  Kafka clients must also reach its ports %s.\n", n.RoutingPorts())
		}
		commands += fmt.Sprintf("  weir server --config %s\n", shellPath(parent, n.Name(), clusterinit.ConfigFile))
	}
	text += "\n" + how + commands
	switch {
	case r.OwnStore && r.Nodes[0].Loopback():
		text += fmt.Sprintf("\nRecords are stored in %s.\n", shellPath(r.Dir, clusterinit.SharedDir))
	case r.OwnStore:
		text += fmt.Sprintf("\nPut all nodes into one directory. Records are stored beside them, in %s.\n",
			clusterinit.SharedDir)
	default:
		text += "\nThe object store, or its prefix, must hold no other cluster.\n"
		if r.OwnVolumes {
			text += "The WAL volumes are beside the nodes' directories, in " + clusterinit.SharedDir + ".\n"
		}
	}
	switch {
	case r.WAL == server.WALOfObjects:
		text += "WAL: object. Each acknowledgement waits for the object store, and any broker can take over.\n"
	case r.OneMachine:
		text += "WAL: volume. Until a record is uploaded, its only copy is on the machine's disk.\n"
	default:
		text += "WAL: volume. While a machine is down, so are its partitions, and records not yet uploaded are lost\n" +
			"with its disk. For failover, set wal: object in each " + clusterinit.ConfigFile + ".\n"
	}
	text += zonalText(r) + sizeText(r)
	if r.Machine != "" {
		text += fmt.Sprintf("weir cost prices each node as one %s; that is the key machine in each %s.\n",
			r.Machine, clusterinit.ConfigFile)
	}
	if r.MayBeSelfHosted {
		text += "Each broker makes about 10 PUTs a second for its WAL, to limit request fees. If this store has none, set\n" +
			"wal-budget: none in each " + clusterinit.ConfigFile + ", and a busy broker acknowledges up to 100 ms sooner.\n"
	}
	for _, warning := range r.Warnings {
		text += "Warning: " + warning + ".\n"
	}
	return text + expiryText(r)
}

// zonalText names the zonal stores, or offers them.
func zonalText(r clusterinit.Result) string {
	switch {
	case len(r.ZonalZones) > 0:
		return fmt.Sprintf("Small writes wait only for two of the zonal stores in %s. Each node's %s lists them.\n",
			strings.Join(r.ZonalZones, ", "), clusterinit.ZonalFile)
	case r.ZonalFile:
		return "For faster acknowledgements, list a fast store of each zone, such as S3 Express, in each node's\n" +
			clusterinit.ZonalFile + ". The nodes need no restart for that.\n"
	}
	return ""
}

// fleetText says how to start the autoscaled brokers, if there are any.
func fleetText(r clusterinit.Result) string {
	if r.FleetFlags == "" {
		return ""
	}
	return fmt.Sprintf(`
Wrote %s for the brokers of the Auto Scaling groups. Each starts with its own address and DNS name:
  weir server --config %s %s
The instances of weir's CloudFormation template start by themselves once you have uploaded their directories.
`, shellPath(r.Dir, clusterinit.FleetDir), shellPath(clusterinit.FleetDir, clusterinit.ConfigFile), r.FleetFlags)
}

func expiryText(r clusterinit.Result) string {
	return fmt.Sprintf("The certificates expire on %s. Run weir init --renew before then.\n",
		r.Expires.UTC().Format(time.DateOnly))
}

func createdText(r clusterinit.Result) string {
	use := "in this directory:"
	if filepath.Clean(r.Dir) != profile.DefaultDir {
		absolute, _ := filepath.Abs(r.Dir) // it has just been written
		use = "after the first of these:\n  export " + cli.ProfileEnv + "=" +
			shellPath(absolute, profile.ClientDir, profile.FileName)
	}
	return fmt.Sprintf(`%s%s
Commands need no connection flags %s
  weir cluster status
  echo hello | weir produce greetings
Console: %s/login, as admin with the password in %s
Its cluster views are at /, with any user name and the token in %s
Browsers warn about the certificate, because its CA is private.
Keep %s private and backed up: it can issue certificates that control the cluster.
`, startText(r), fleetText(r), use, r.Nodes[0].Console(), shellPath(r.Dir, profile.ClientDir, "admin.password"),
		shellPath(r.Dir, profile.ClientDir, "http.token"), shellPath(r.Dir, clusterinit.CADir))
}

func addedText(r clusterinit.Result) string {
	return startText(r) + "Running nodes need no change. To name a new node in --broker, --cluster or --http, " +
		"list it in the profile.\n"
}

func renewedText(r clusterinit.Result) string {
	return fmt.Sprintf(`Wrote new certificates and keys to %s.
Copy the files of each directory there over those of its node or client. Nodes need no restart.
If they are all still on this machine:
  cp -R %[1]s/. %s
%s`, shellPath(r.Dir), shellPath(filepath.Dir(r.Dir)), expiryText(r))
}
