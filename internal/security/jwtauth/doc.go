// Package jwtauth verifies the JSON Web Tokens of SASL/OAUTHBEARER against an identity provider's key set (JWKS).
// It uses the real clock, files and HTTP, so it does not run in the simulator. It does not issue tokens or
// call an introspection endpoint. A [Verifier] is safe for concurrent use.
package jwtauth
