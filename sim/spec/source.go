package spec

import "embed"

// Source has the files with the rules, so that the correctness report can show them.
//
//go:embed log.go partition.go offset.go transaction.go producer.go moment.go metadata.go
var Source embed.FS
