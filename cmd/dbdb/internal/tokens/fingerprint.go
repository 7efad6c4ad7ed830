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

// Fingerprint digests the enabled tokens and their permissions, in order.
//
// A plain hash would let a reader of the log test guesses offline, and neither truncating it nor slowing it
// down protects a token such as "admin". So the digest is keyed with the cluster key, which all nodes share and
// clients lack. If key is nil, the digest omits the text of each token that is not known to be random.
func (f *File) Fingerprint(key *rpc.Key) (p Fingerprint) {
	var text []byte
	for _, l := range f.current.Load().enabled() {
		p.Tokens++
		g := l.grant()
		if key == nil && !rpc.IsSecret(g.token) {
			g.token = ""
			p.Omitted++
		}
		text = fmt.Appendf(text, "%q %q\n", g.token, g.scope)
	}
	if key != nil {
		p.Sum = key.MAC(text)
		return p
	}
	sum := sha256.Sum256(text)
	p.Sum = sum[:]
	return p
}
