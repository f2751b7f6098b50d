// Package seedpage makes the page of a run with the simulator's own clients: a seed, a plan, or a scenario of weirtest.
//
// It draws the history and the recording as lanes. For a failure it reads the checker's message for the record, the
// partition, the nodes and the times that it names, and marks their items as involved. So a new checker needs only a
// headline in checks.go, and a test says when one is missing.
//
// manual.json has the passages of the manual that a page quotes, because a page must work without the repository.
// `go test ./sim/timeline/seedpage -update` writes it.
//
// Concurrency: the functions only read their arguments.
package seedpage
