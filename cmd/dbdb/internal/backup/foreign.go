package backup

import (
	"encoding/json"
	"fmt"
	"unicode/utf8"
)

// This file recognizes the exports of other stores.

// These jq programs convert the exports of other stores. They must accept whatever import recognizes, so eachObject
// reads as import does: objects may be inside arrays, and the case of field names does not matter.
const (
	eachObject = `[.] | flatten[] | with_entries(.key |= ascii_downcase)`
	fromConsul = `if .flags then {key, base64: (.value // "")} else . end`
	// An entry may be inside "kvs" or stand alone. A lease becomes a TTL, so that import skips the key and reports it.
	fromEtcd = `if .key and (.mod_revision | not) then . else (.kvs[]?, select(.key)) | {key: (.key | @base64d), base64: (.value // ""), ttl: .lease} end`
)

// checkForeign rejects the exports of other stores, which would be stored still base64-encoded.
func (o *object) checkForeign(inArray bool) error {
	// The command comes last, so that it can be pasted.
	const advice = "this looks like the output of %s, which is base64-encoded. jq reads only UTF-8, so the file must have that encoding. " +
		"Convert it: jq '%s | %s' FILE | dbdb import"
	switch {
	case o.isFromConsul(inArray):
		return fmt.Errorf(advice, "consul kv export or Consul's HTTP API", eachObject, fromConsul)
	case o.KVs != nil && o.Key == nil, o.ModRevision != nil && o.Key != nil:
		return fmt.Errorf(advice, "etcdctl get -w json", eachObject, fromEtcd)
	}
	return nil
}

// isFromConsul tells an entry of Consul from another line that happens to have flags, which the conversion would garble.
func (o *object) isFromConsul(inArray bool) bool {
	hasFlags := o.Flags != nil && json.Unmarshal(o.Flags, new(json.Number)) == nil // Other tools may write 0.0 or "0".
	if !hasFlags || o.Key == nil || o.Index != nil || o.Base64 != nil {
		return false
	}
	var decoded []byte
	if err := json.Unmarshal(o.Value, &decoded); err != nil {
		return o.hasNullValue
	}
	// Plain words such as "true" are base64 too. Outside Consul's array, the value must also decode to text.
	return inArray || utf8.Valid(decoded)
}
