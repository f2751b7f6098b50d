// Package benchtable turns the results of several benchmark processes into the one table of
// docs/evidence/performance.md. Each process saves its rows as a Part, with the commit and the machine. Load accepts
// only parts that belong together, and Markdown and Chart render them.
//
// The package measures nothing. A Part is not safe for concurrent use.
package benchtable
