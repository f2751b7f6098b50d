// Package standalone runs a weir server, and commands against it, for the tests of one protocol's clients.
package standalone
