package tokens

import (
	"crypto/sha256"
	"fmt"

	"dbdb/rpc"
)

// A Fingerprint lets an operator compare the tokens and permissions that nodes have loaded.
type Fingerprint struct {
	Sum     []byte
	Tokens  int // the number of enabled tokens
	Omitted int // the number of tokens whose text does not affect Sum
}

// A Grant is the meaning of a line, whatever its formatting.
type Grant struct{ token, scope string }

// Grants returns the enabled tokens and their permissions, in order.
func (f *File) Grants() (grants []Grant) {
	t := f.current.Load()
	for _, l := range t.lines {
		if t.permissions[hash(l.token)] != nil {
			grants = append(grants, Grant{l.token, l.permissions.Scope()})
		}
	}
	return grants
}

// Fingerprint digests the enabled tokens and their permissions, in order.
//
// A plain hash would let a reader of the log test guesses offline, and neither truncating it nor slowing it
// down protects a token such as "admin". So the digest is keyed with the cluster key, which all nodes share and
// clients lack. If key is nil, the digest omits the text of each token that is not known to be random.
// rpc.IsSecret recognizes the format of the random tokens that dbdb generates.
func (f *File) Fingerprint(key *rpc.Key) Fingerprint {
	var fingerprint Fingerprint
	var canonical []byte // the file without its comments and formatting
	for _, grant := range f.Grants() {
		fingerprint.Tokens++
		if key == nil && !rpc.IsSecret(grant.token) {
			grant.token = ""
			fingerprint.Omitted++
		}
		canonical = fmt.Appendf(canonical, "%q %q\n", grant.token, grant.scope)
	}

	if key != nil {
		fingerprint.Sum = key.MAC(canonical)
		return fingerprint
	}
	sum := sha256.Sum256(canonical)
	fingerprint.Sum = sum[:]
	return fingerprint
}
