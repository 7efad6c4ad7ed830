package e2e

import (
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

// proxy starts nginx or haproxy as the document says, before three servers, and returns its URL.
func proxy(t *testing.T, name, around string, servers []*server) string {
	return startProxy(t, name, around, proxyBlock(t, name), freePorts(1)[0], "", servers)
}

const deploymentPage = "../../cmd/dbdb/docs/deployment.md"

// proxyBlock returns the document's configuration of nginx or haproxy.
func proxyBlock(t *testing.T, name string) string {
	return excerpt(t, deploymentPage, "```"+name+"\n", "```")
}

// nginxUnderPath starts nginx with the document's location for /dbdb/, and returns the URL of that path
// without its final slash. Nothing outside that path leads to a node.
func nginxUnderPath(t *testing.T, port int, servers []*server) string {
	location := excerpt(t, deploymentPage, "For nginx, use `", "`")
	block := regexp.MustCompile(`location / .*`).ReplaceAllLiteralString(proxyBlock(t, "nginx"), location)
	return startProxy(t, "nginx", aroundNginx, block, port, "/dbdb", servers)
}

// startProxy runs a configuration block that serves the nodes under path, and returns that URL.
func startProxy(t *testing.T, name, around, block string, port int, path string, servers []*server) string {
	testkit.NeedsProgram(t, name)
	dir := t.TempDir()
	conf := strings.NewReplacer("listen 80", fmt.Sprintf("listen 127.0.0.1:%d", port), "bind :80", fmt.Sprintf("bind 127.0.0.1:%d", port)).Replace(block)
	for k, s := range servers {
		conf = strings.ReplaceAll(conf, fmt.Sprintf("host%d:8221", k+1), s.address())
	}
	file := filepath.Join(dir, "conf")
	testkit.WriteFile(t, file, strings.ReplaceAll(fmt.Sprintf(around, conf), "DIR", dir))
	args := map[string][]string{"nginx": {"-c", file, "-e", filepath.Join(dir, "errors")}, "haproxy": {"-f", file}}[name]
	cmd := exec.Command(name, args...)
	cmd.Stderr = t.Output()
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // background jobs ignore SIGINT
		_ = cmd.Wait()
	})
	url := fmt.Sprintf("http://127.0.0.1:%d%s", port, path)
	testkit.Eventually(t, name+" serves", func() bool {
		status, _, _ := fetch("GET", url+"/readyz", "")
		return status == http.StatusOK
	})
	return url
}

const aroundNginx = `daemon off; pid DIR/pid; events {}
http {
	access_log off; client_body_temp_path DIR/1; proxy_temp_path DIR/2; fastcgi_temp_path DIR/3; uwsgi_temp_path DIR/4; scgi_temp_path DIR/5;
	%s
}`

// Clients of both proxies notice nothing while one node after the other restarts.
func TestRestartsBehindProxies(t *testing.T) {
	needsFastMachine(t)
	t.Parallel()
	servers := newCluster(t, 3)
	for _, s := range servers {
		s.args = append(s.args, "--stop-delay", "4s") // haproxy asks each second, and believes the third answer
	}
	startAll(servers)
	urls := []string{proxy(t, "nginx", aroundNginx, servers), proxy(t, "haproxy", "%s", servers)}
	done := make(chan struct{})
	var clients errgroup.Group
	for k, url := range urls {
		for _, method := range []string{"PUT", "POST"} {
			clients.Go(func() error { return writeAndRead(url, method, fmt.Sprint(method, k), done) })
		}
		watch := exec.Command(binary, "watch", "--http", strings.TrimPrefix(url, "http://"))
		var out testkit.Buffer
		watch.Stdout, watch.Stderr = &out, t.Output()
		require.NoError(t, watch.Start())
		defer func() {
			testkit.Eventually(t, "the watch has the last write", func() bool { return strings.Contains(out.String(), `"key":"last"`) })
			_ = watch.Process.Kill()
			_ = watch.Wait()
		}()
	}
	for _, s := range servers {
		s.stop()
		s.start()
		s.ready()
		time.Sleep(2500 * time.Millisecond) // until haproxy has seen it twice
	}
	close(done)
	assert.NoError(t, clients.Wait())
	servers[0].set("last", "1")
}

// writeAndRead counts in a key, and returns the first answer that is wrong.
func writeAndRead(url, method, key string, done <-chan struct{}) error {
	ask := func(method, path, body string) (string, error) {
		status, answer, err := fetch(method, url+path, body)
		if err == nil && status/100 != 2 {
			err = fmt.Errorf("%s %s: %d %s", method, path, status, answer)
		}
		return answer, err
	}
	for n := 0; ; n++ {
		select {
		case <-done:
			return nil
		case <-time.After(time.Millisecond):
		}
		path, body := "/v1/kv/"+key, fmt.Sprint(n)
		if method == "POST" {
			path, body = "/apply", fmt.Sprintf(`{"op":"set","key":%q,"value":"%d"}`, key, n)
		}
		if _, err := ask(method, path, body); err != nil {
			return err
		}
		if got, err := ask("GET", "/v1/kv/"+key, ""); err != nil || got != fmt.Sprint(n) {
			return fmt.Errorf("%s is %q and not %d: %w", key, got, n, err)
		}
	}
}
