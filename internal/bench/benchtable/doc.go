// Package benchtable turns the results of several benchmark processes into the tables of docs/evidence/performance.md.
// Each process is saved as a Part, with the commit and the machine. A part has either rows for the table of peers, or
// the output of a benchmark that has a table of its own. Load accepts only parts that belong together, Splice writes
// them into the page, and SpliceHeadline copies the main figures from that page into the README.
//
// The package measures nothing. A Part is not safe for concurrent use.
package benchtable
