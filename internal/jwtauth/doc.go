// Package jwtauth verifies the JSON Web Tokens of SASL/OAUTHBEARER against an identity provider's key set (JWKS).
// It uses the real clock, files and HTTP, so it does not run in the simulator.
package jwtauth
