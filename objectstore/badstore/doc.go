// Package badstore has the malformed responses with which tests try the adapters of object stores.
package badstore
