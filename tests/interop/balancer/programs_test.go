package balancer

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/need"
	"github.com/dsvault/dsv/tests/kit/programs"
)

// balancer is a running HAProxy or nginx.
type balancer struct {
	cluster *cluster.Cluster
	program string
	nodes   []string // base URLs
	dir     string
	port    int
	ca      string // the file that its clients trust
}

var balancers = []string{"haproxy", "nginx"}

// forBoth runs a subtest with each program in front of nodes.
func forBoth(t *testing.T, c *cluster.Cluster, nodes []string, test func(*testing.T, *balancer)) {
	for _, program := range balancers {
		t.Run(program, func(t *testing.T) { test(t, startBalancer(t, c, program, nodes)) })
	}
}

// configuration writes the files of a balancer, and returns the arguments of its program.
type configuration func(*balancer, *testing.T) []string

// startBalancer runs a program with its file in deploy/.
func startBalancer(t *testing.T, c *cluster.Cluster, program string, nodes []string) *balancer {
	t.Helper()
	shipped := map[string]configuration{"haproxy": (*balancer).configureHAProxy, "nginx": (*balancer).configureNginx}
	return startConfigured(t, c, program, nodes, shipped[program])
}

func startConfigured(t *testing.T, c *cluster.Cluster, program string, nodes []string, configure configuration) *balancer {
	t.Helper()
	ports, err := dev.FreePorts(1)
	must(t, err)
	b := &balancer{cluster: c, program: program, nodes: nodes, dir: t.TempDir(), port: ports[0]}
	log, err := os.Create(b.file("output"))
	must(t, err)
	defer log.Close()
	cmd := exec.CommandContext(t.Context(), need.Program(t, program), configure(b, t)...)
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // The end of the test has killed it.
		if t.Failed() {
			output := readFile(t, log.Name())
			t.Logf("%s:\n%s", program, output[max(0, len(output)-4000):])
		}
	})
	probe := b.caller(t, newConnections)
	eventually(t, func() error {
		_, err := probe.call(http.MethodGet, "/livez", "")
		return err
	})
	return b
}

func (b *balancer) url() string { return fmt.Sprintf("https://%s:%d", sharedName, b.port) }

func (b *balancer) file(name string) string { return filepath.Join(b.dir, name) }

// install copies a file of deploy/ with the test's addresses and some more replacements, and returns the copy's path.
func (b *balancer) install(t *testing.T, name string, replace map[string]string) string {
	replace["dsv.example.com"] = sharedName
	for i, node := range b.nodes {
		replace[fmt.Sprintf("vault%d.example.com:8400", i+1)] = strings.TrimPrefix(node, "https://")
	}
	text := readFile(t, programs.InRoot("deploy", b.program, name))
	for from, to := range replace {
		if !strings.Contains(text, from) {
			t.Fatalf("%s lacks %q", name, from)
		}
		text = strings.ReplaceAll(text, from, to)
	}
	writeFile(t, b.file(name), text)
	return b.file(name)
}

func (b *balancer) configureHAProxy(t *testing.T) (args []string) {
	b.ca = b.cluster.Layout().CACert()
	file := b.install(t, "haproxy.cfg", map[string]string{
		"bind :8400":              fmt.Sprint("bind 127.0.0.1:", b.port),
		"/etc/haproxy/dsv-ca.crt": b.ca,
		"user haproxy":            "",
		"group haproxy":           "",
	})
	return []string{"-db", "-f", file}
}

// nginxMain stands for /etc/nginx/nginx.conf. At the level warn, nginx reports each use of a temporary file.
const nginxMain = `daemon off;
master_process off;
pid nginx.pid;
error_log stderr warn;
events {}
http {
    access_log off;
    client_body_temp_path temp;
    proxy_temp_path temp;
    fastcgi_temp_path temp;
    uwsgi_temp_path temp;
    scgi_temp_path temp;
    include dsv.conf;
}
`

// issueCertificate gives the balancer a certificate of another CA than the cluster's.
func (b *balancer) issueCertificate(t *testing.T) {
	ca, err := identity.NewCA("company", 24*time.Hour)
	must(t, err)
	cert, key, err := ca.Issue(identity.RoleNode, b.program, []string{sharedName}, 24*time.Hour)
	must(t, err)
	b.ca = b.file("company.crt")
	writeFile(t, b.ca, string(ca.PEM()))
	writeFile(t, b.file("dsv.crt"), string(cert))
	writeFile(t, b.file("dsv.key"), string(key))
}

func (b *balancer) configureNginx(t *testing.T) (args []string) {
	b.install(t, "dsv.conf", map[string]string{
		"listen 8400":            fmt.Sprint("listen 127.0.0.1:", b.port),
		"/etc/nginx/dsv-ca.crt":  b.cluster.Layout().CACert(),
		"/etc/nginx/dsv.crt":     b.file("dsv.crt"),
		"/etc/nginx/dsv.key":     b.file("dsv.key"),
		"/var/log/nginx/dsv.log": b.file("dsv.log"),
	})
	return b.prepareNginx(t)
}

// prepareNginx writes all files but dsv.conf.
func (b *balancer) prepareNginx(t *testing.T) (args []string) {
	b.issueCertificate(t)
	writeFile(t, b.file("nginx.conf"), nginxMain)
	args = []string{"-p", b.dir, "-c", b.file("nginx.conf"), "-e", "stderr"}
	if os.Geteuid() == 0 { // A build's default user or group need not exist here.
		args = append(args, "-g", "user root;")
	}
	return args
}
