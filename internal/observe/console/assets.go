package console

import "embed"

// Assets holds the page and its scripts, in the directory "assets".
//
//go:embed assets
var Assets embed.FS
