package httpapi

import (
	_ "embed"
	"net/http"
)

// This file serves the API's OpenAPI description. A first reading can skip it.

//go:embed openapi.yaml
var openAPI []byte

func serveOpenAPI(w http.ResponseWriter, _ *http.Request) error {
	reply(w, http.StatusOK, []string{"application/yaml"}, openAPI)
	return nil
}
