// Package optiontable keeps the tables in docs/reference/*-options.md true. A test lists each option of a protocol with
// its verdict, a note and a way to try it, and the manual's table must equal the one generated from that list. Run the
// test with -update-option-tables to rewrite the table.
//
// A [Row] is tried by repeating one scenario with each option, and a [Checked] row has a function of its own. The
// package starts no broker. Two tests that rewrite the same page must not run at once, so pass -p 1 with several
// packages.
package optiontable
