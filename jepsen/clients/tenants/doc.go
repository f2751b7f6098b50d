// Package tenants tests two tenants with the same names on a weir process, with the real clients of each protocol, and
// measures how they affect each other. It needs the build tag integration; `make clients` runs the tests.
package tenants
