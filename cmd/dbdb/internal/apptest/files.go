package apptest

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/require"
)

// WriteCertificate writes a self-signed tls.crt, which is valid for an hour, and its tls.key.
func WriteCertificate(t *testing.T, dir string) (certFile, keyFile string) {
	return WriteCertificateUntil(t, dir, time.Now().Add(time.Hour))
}

// WriteCertificateUntil is like WriteCertificate, but with any expiry.
func WriteCertificateUntil(t *testing.T, dir string, expiry time.Time) (certFile, keyFile string) {
	certFile, keyFile = filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key")
	_, err := testkit.WriteCertificate(certFile, keyFile, expiry)
	require.NoError(t, err)
	return certFile, keyFile
}

// WriteKey runs "dbdb key > cluster.key", and returns the file's path.
func WriteKey(t *testing.T) (path string) {
	code, secret, _ := RunOnce(t, nil, "key")
	require.Equal(t, 0, code)
	return testkit.TempFile(t, "cluster.key", secret)
}

// ReadAllFiles returns the contents of the files under dir, by path.
func ReadAllFiles(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		files[path] = string(text)
		return err
	})
	require.NoError(t, err)
	return files
}

// ReloadInterval is how often a node rereads its secret files.
const ReloadInterval = time.Second
