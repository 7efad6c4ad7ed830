package openapi

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"dbdb/kvstore/api"
	"dbdb/tests/testkit"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests catch additions that no request of responses_test.go provokes.

// source returns the code that defines the API.
func source(t *testing.T) string {
	var code strings.Builder
	dirs := []string{"httpapi", "httpapi/internal/connlimit", "httpapi/internal/stream", "httpapi/internal/strictjson", "kvstore/api", "kvstore/cluster"}
	for _, dir := range dirs {
		names, _ := filepath.Glob("../../../" + dir + "/[^.]*.go")
		require.NotEmpty(t, names, dir)
		for _, name := range names {
			if !strings.HasSuffix(name, "_test.go") {
				text, err := os.ReadFile(name)
				require.NoError(t, err)
				code.Write(text)
			}
		}
	}
	return code.String()
}

// matches returns the distinct matches of a pattern's group.
func matches(pattern, text string) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, m[1])
	}
	return distinct(found)
}

func distinct(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

func TestRoutesMatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newValidator(t)
		var notFound api.Problem
		require.NoError(t, json.NewDecoder(v.start(startNode(t), call{request: "GET /"}).Body).Decode(&notFound))
		_, table, _ := strings.Cut(notFound.Detail, "the endpoints are ")
		served := strings.Split(table, ", ")
		var documented []string
		for path, item := range v.doc.Paths.Map() {
			for method := range item.Operations() {
				documented = append(documented, method+" "+path)
			}
		}
		assert.ElementsMatch(t, served, documented)
	})
}

func TestLintNamesMatch(t *testing.T) {
	testkit.Lint(t, "Update the codes, headers or parameters in httpapi/openapi.yaml, or the folders and patterns in this test.")
	doc, code := load(t), source(t)
	statuses := []string{"405"} // belongs to no operation
	var codes, headers, parameters []string
	for _, item := range doc.Paths.Map() {
		for _, operation := range item.Operations() {
			for _, p := range slices.Concat(item.Parameters, operation.Parameters) {
				switch p.Value.In {
				case "query":
					parameters = append(parameters, p.Value.Name)
				case "header":
					headers = append(headers, p.Value.Name)
				}
			}
			for status, response := range operation.Responses.Map() {
				statuses = append(statuses, status)
				headers = slices.AppendSeq(headers, maps.Keys(response.Value.Headers))
			}
		}
	}
	for _, code := range doc.Components.Schemas["ErrorCode"].Value.Enum {
		codes = append(codes, fmt.Sprint(code))
	}
	assert.ElementsMatch(t, matches(`NewProblem\(\d+, "(\w+)"`, code), codes)
	assert.Subset(t, distinct(statuses), matches(`NewProblem\((\d+)`, code))
	assert.Equal(t, matches(`"(Dbdb-[\w-]+)"`, code), matches(`(Dbdb-\S+)`, strings.Join(headers, " ")))
	parsers := matches(`(?:parseQuery|parseQueueRequest|parseKeyURL|changeKey)\((.*)`, code)
	assert.Equal(t, matches(`"(\w+)"`, strings.Join(parsers, " ")), distinct(parameters))
}

func TestSchemasMatchTypes(t *testing.T) {
	schemas := load(t).Components.Schemas
	for name, typ := range map[string]reflect.Type{
		"Cluster": reflect.TypeFor[api.ClusterReply](), "Finalized": reflect.TypeFor[api.FinalizeReply](),
		"Invitation": reflect.TypeFor[api.Invitation](), "Members": reflect.TypeFor[api.MembersReply](),
		"Problem": reflect.TypeFor[api.Problem](), "Status": reflect.TypeFor[api.StatusReply](),
		"Transfer": reflect.TypeFor[api.TransferReply](),
	} {
		assertDescribes(t, schemas[name].Value, typ, name)
	}
}

func assertDescribes(t *testing.T, schema *openapi3.Schema, typ reflect.Type, path string) {
	switch typ.Kind() {
	case reflect.Pointer:
		assertDescribes(t, schema, typ.Elem(), path)
	case reflect.Slice:
		require.NotNil(t, schema.Items, path)
		assertDescribes(t, schema.Items.Value, typ.Elem(), path)
	case reflect.Struct:
		var names, required []string
		for _, field := range reflect.VisibleFields(typ) {
			if field.Anonymous {
				continue
			}
			name, option, _ := strings.Cut(field.Tag.Get("json"), ",")
			optional := option == "omitempty" || option == "omitzero"
			if names = append(names, name); !optional {
				required = append(required, name)
			}
			if property := schema.Properties[name]; property != nil {
				assertDescribes(t, property.Value, field.Type, path+"."+name)
			}
		}
		assert.ElementsMatch(t, names, slices.Collect(maps.Keys(schema.Properties)), "fields of %s", path)
		assert.ElementsMatch(t, required, schema.Required, "required fields of %s", path)
	case reflect.String:
		assert.True(t, schema.Type.Is("string"), path)
	case reflect.Bool:
		assert.True(t, schema.Type.Is("boolean"), path)
	default:
		assert.True(t, schema.Type.Is("integer"), path)
	}
}
