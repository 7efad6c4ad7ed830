package rpc

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
)

// This file lets operators compare secrets across nodes without seeing them.

// Fingerprint returns a hash of the loaded secrets, in their order, and their number. It hashes only
// their public keys, so it is safe to log.
func (k *Key) Fingerprint() (sum []byte, secrets int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	h := sha256.New()
	for _, key := range k.keys {
		h.Write(key.Public().(ed25519.PublicKey))
	}
	return h.Sum(nil), len(k.keys)
}

// MAC returns an HMAC of a message under the first secret. Nodes with the same first secret get the
// same result, and nobody else can use it to test a guess of the message.
func (k *Key) MAC(message []byte) []byte {
	k.mu.Lock()
	defer k.mu.Unlock()
	h := hmac.New(sha256.New, k.keys[0].Seed())
	h.Write([]byte("dbdb fingerprint\n")) // This separates the result from other uses of the secret.
	h.Write(message)
	return h.Sum(nil)
}
