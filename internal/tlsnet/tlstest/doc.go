// Package tlstest generates certificate authorities and certificates for tests.
package tlstest
