package main

import (
	"net/http"

	"github.com/weirmq/weir/node"
)

func addConsole(*http.ServeMux, func() *node.Node) {}
