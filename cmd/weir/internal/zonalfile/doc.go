// Package zonalfile reads the file of --zonal-stores, which lists the single-zone stores that object WALs use in front
// of their bucket:
//
//	stores:
//	  - {zone: us-west-2a, url: "s3://weir--usw2-az1--x-s3/wal"}
//	  - {zone: us-west-2b, config: /etc/weir/az2.yaml}
//
// A server reads the file again while it runs, perhaps while an editor writes it. So only "stores: []" means that there
// are no stores, and an empty file or a key without a value is an error.
//
// Concurrency: a File is a plain value.
package zonalfile
