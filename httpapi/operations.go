package httpapi

import (
	"bytes"
	"encoding/base64"
	"net/http"
	"strings"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
)

// operationFields are the fields of an operation in JSON.
var operationFields = []string{"op", "key", "value", "base64", conditionField, ttlField}

// maxOperations is how many of the smallest operations fit into a transaction.
const maxOperations = kvstore.MaxListBytes / (kvstore.OperationBytes + 1)

// countOperations returns how many operations parseOperations can return for a body, without decoding it.
func countOperations(body []byte) (count int) {
	if !bytes.HasPrefix(bytes.TrimSpace(body), []byte("[")) {
		return 1
	}
	inString := false
	for k := 0; k < len(body); k++ {
		switch c := body[k]; {
		case c == '\\':
			k++ // An escaped quote does not end its string.
		case c == '"':
			inString = !inString
		case c == '{' && !inString:
			count++
		}
	}
	return min(count, maxOperations)
}

// parseOperations reads the body of POST /apply: an operation, or a list of about count operations. Keys
// and values may share the body's memory.
func (s *Server) parseOperations(body []byte, count int) ([]kvstore.Operation, error) {
	d, err := newDecoder(body)
	if err != nil {
		return nil, err
	}
	if !d.token('[') {
		o, err := d.operation()
		if err != nil {
			return nil, err
		}
		return []kvstore.Operation{o}, d.end()
	}
	list := make([]kvstore.Operation, 0, count)
	size := 0
	for {
		o, err := d.operation()
		if err == nil {
			err = o.Validate()
		}
		if err != nil {
			p := s.explain(err)
			return nil, p.Because("operation %d: %s", len(list)+1, p.Detail)
		}
		// A body has room for six times the operations that a transaction may have.
		size += len(o.Key) + len(o.Value) + kvstore.OperationBytes
		if len(list) > 0 && size > kvstore.MaxListBytes {
			return nil, kvstore.ErrListTooLarge
		}
		list = append(list, o)
		switch {
		case d.token(','):
		case d.token(']'):
			return list, d.end()
		default:
			return nil, api.InvalidJSON.Because("the body is not valid JSON: , or ] is missing after operation %d", len(list))
		}
	}
}

func (d *decoder) operation() (o kvstore.Operation, err error) {
	var m [6]field
	if err := d.object(operationFields, m[:]); err != nil {
		return o, err
	}
	op, key, value, encoded, condition, ttl := m[0], m[1], m[2], m[3], m[4], m[5]
	// Null means absent only in a field that is optional, and harmless to omit. A null precondition may be the
	// index of a key that the client did not find. Without it, the write would overwrite another client's.
	switch {
	case op.null:
		return o, api.NotAString.Because("op must be a JSON string")
	case key.null:
		return o, api.NotAString.Because("key must be a JSON string")
	case condition.null:
		return o, api.InvalidCondition.Because(`"if" is null: omit it to write unconditionally, or use 0 if the key must not exist`)
	}
	if encoded.present {
		if value.present {
			return o, api.UnexpectedValue.Because(`use "value" or "base64", not both`)
		}
		if value.value, err = base64.StdEncoding.Strict().AppendDecode(nil, encoded.value); err != nil {
			return o, api.InvalidBase64.Because(`"base64" is not valid: %v`, err)
		}
		value.present = true
	}
	o = kvstore.Operation{Key: key.value, Value: value.value, Conditional: condition.present, If: raft.Index(condition.number), TTL: int(ttl.number)}
	switch string(op.value) {
	case "set":
		o.Op = kvstore.Set
		if value.null && !value.present {
			return o, api.NotAString.Because("value must be a JSON string")
		}
		if !value.present {
			return o, api.MissingValue.Because(`set needs a "value" (it may be "")`)
		}
		return o, nil
	case "del":
		o.Op = kvstore.Del
	case "check":
		o.Op = kvstore.Check
		if !condition.present {
			return o, api.InvalidCondition.Because(`check needs an "if"`)
		}
	default:
		const use = `use "set", "del" or "check"`
		if !op.present {
			return o, api.UnknownOp.Because("missing op: %s", use)
		}
		return o, api.UnknownOp.Because("unknown op %q: %s", cluster.Shorten(string(op.value)), use)
	}
	if len(value.value) > 0 {
		return o, api.UnexpectedValue.Because(`%v takes no "value"`, o.Op)
	}
	if ttl.present {
		return o, api.InvalidTTL.Because(`%v takes no "ttl"`, o.Op)
	}
	return o, nil
}

// addCondition adds the condition in the headers of a write, if there is one. A header that this
// node ignored would lose another client's update.
func addCondition(h http.Header, operations []kvstore.Operation) error {
	count := 0
	for name := range h {
		if strings.HasPrefix(name, "If-") {
			count += len(h[name])
		}
	}
	if count == 0 {
		return nil
	}
	o := &operations[0]
	match := strings.TrimPrefix(h.Get("If-Match"), "W/") // proxies weaken tags
	tag, quoted := strings.CutPrefix(match, `"`)
	tag, closed := strings.CutSuffix(tag, `"`)
	index, isIndex := parseIndex(tag)
	switch {
	case len(operations) > 1:
		return api.InvalidCondition.Because(`a transaction takes no precondition header: use "%s" in its operations`, conditionField)
	case o.Conditional:
		return api.InvalidCondition.Because(`use "%s" or a header, not both`, conditionField)
	case count == 1 && quoted && closed && isIndex && index > 0:
		o.If = index
	case count > 1 || h.Get("If-None-Match") != "*":
		return api.InvalidCondition.Because(`the supported precondition headers are If-Match with one ETag, such as "17", or If-None-Match: *, but not both`)
	}
	o.Conditional = true
	return nil
}

// failedCondition is the answer when the key of an operation has another index than its condition
// wants.
func failedCondition(o kvstore.Operation, has raft.Index) error {
	key := string(o.Key)
	f := api.ConditionFailed.Because("%q has index %d, not %d; nothing was done", cluster.Shorten(key), has, o.If)
	switch {
	case has == 0:
		f = api.ConditionFailed.Because("%q does not exist; nothing was done", cluster.Shorten(key))
	case o.If == 0:
		f = api.ConditionFailed.Because("%q exists, with index %d; nothing was done", cluster.Shorten(key), has)
	}
	f.Key, f.Index = &key, &has
	return f
}
