package interop

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// stampAuthority is another project's time-stamping authority, with the file of its certificates.
type stampAuthority struct{ name, url, certificates string }

func fileContent(t *testing.T, path ...string) []byte {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func privateFile(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// openAuthority starts the authority that needs no password. With the build tag "sigstore" it is sigstore's server,
// which imports the SDKs of three clouds and takes minutes to compile.
var openAuthority = func(t *testing.T) stampAuthority {
	t.Helper()
	authority := opensslAuthority(t, "OpenSSL P-256", "sha256", "ec", "-pkeyopt", "ec_paramgen_curve:P-256")
	authority.url = strings.Replace(authority.url, account, "", 1) + openPath
	return authority
}

const (
	account  = "lacre:open%2Fsesame@"
	openPath = "/open" // an authority of OpenSSL answers here without the account
)

// opensslAuthority answers with "openssl ts -reply", and requires a password. Its certificate expires in two days.
func opensslAuthority(t *testing.T, name, certificateHash string, key ...string) stampAuthority {
	t.Helper()
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	config := privateFile(t, fmt.Appendf(nil, `[req]
distinguished_name = req
[stamps]
serial = %s
signer_digest = sha384
default_policy = 2.999.3
digests = sha256, sha384, sha512
accuracy = secs:1, millisecs:500
clock_precision_digits = 3
ordering = yes
tsa_name = yes
ess_cert_id_alg = %s
`, at("serial"), certificateHash))
	request := append([]string{"req", "-config", config, "-x509", "-noenc", "-days", "2", "-newkey"}, key...)
	tool(t, "openssl", append(request, "-subj", "/CN=Root of "+name, "-keyout", at("root.key"), "-out", at("root"),
		"-addext", "basicConstraints=critical,CA:true")...)
	tool(t, "openssl", append(request, "-subj", "/CN="+name, "-keyout", at("key"), "-out", at("signer"),
		"-CA", at("root"), "-CAkey", at("root.key"), "-addext", "extendedKeyUsage=critical,timeStamping")...)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "open/sesame" && r.URL.Path != openPath {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		query, _ := io.ReadAll(r.Body)
		var stderr bytes.Buffer
		reply := exec.CommandContext(r.Context(), "openssl", "ts", "-reply", "-config", config, "-section", "stamps",
			"-queryfile", "/dev/stdin", "-signer", at("signer"), "-inkey", at("key"))
		reply.Stdin, reply.Stdout, reply.Stderr = bytes.NewReader(query), w, &stderr
		if err := reply.Run(); err != nil {
			t.Errorf("openssl ts -reply: %v\n%s", err, &stderr)
		}
	}))
	t.Cleanup(s.Close)
	return stampAuthority{name, "http://" + account + s.Listener.Addr().String(), at("root")}
}

// opensslAccepts runs the check of docs/operate/timestamps.md.
func opensslAccepts(t *testing.T, folder, statement, response, certificates string, atUnix int64) bool {
	t.Helper()
	_, code := try(t, "openssl", "ts", "-verify", "-data", filepath.Join(folder, statement), "-in",
		filepath.Join(folder, response), "-CAfile", certificates, "-attime", strconv.FormatInt(atUnix, 10))
	return code == 0
}

func TestOthersTimeStampTheNetwork(t *testing.T) {
	dir, _ := network(t)
	authorities := []stampAuthority{openAuthority(t), opensslAuthority(t, "OpenSSL RSA", "sha1", "rsa:2048"),
		opensslAuthority(t, "OpenSSL ECDSA", "sha512", "ec", "-pkeyopt", "ec_paramgen_curve:P-384")}
	var all []byte
	for _, a := range authorities {
		all = append(all, fileContent(t, a.certificates)...)
	}
	feed := []string{"witness", "feed", "--once", "--network", dir, "--authorities", privateFile(t, all),
		"--tsa", authorities[0].url, "--tsa-file"}
	accounts := authorities[1].url + "\r\n" + authorities[2].url + "\n"
	tool(t, lacre, "meter", "keygen", "stamped", "--network", dir)
	tool(t, lacre, "meter", "register", "stamped", "--network", dir, "--key",
		filepath.Join(dir, "keys", "notified-body.pem"), "--spacing", "2000", "--rate", "1000")
	tool(t, lacre, "meter", "simulate", "stamped", "--passes", "3", "--seed", "1", "--network", dir)

	for _, hash := range []string{"sha256", "sha384", "sha512"} {
		t.Run(hash, func(t *testing.T) {
			work := t.TempDir()
			folder, receipt := filepath.Join(work, "public", "timestamps"), filepath.Join(t.TempDir(), "receipt")
			tool(t, lacre, "receipt", "get", "stamped", "1", "--network", dir, "--out", receipt)
			tool(t, lacre, append(feed, privateFile(t, []byte(accounts)), "--dir", work, "--stamp-hash", hash)...)
			tool(t, lacre, "receipt", "renew", receipt, "--network", dir, "--timestamps", folder)
			var size, date int64
			fmt.Sscan(string(fileContent(t, folder, "index")), &size, &date)
			for i, a := range authorities {
				response := fmt.Sprintf("000000-%d.tsr", i+1)
				if !opensslAccepts(t, folder, "000000.txt", response, a.certificates, date) ||
					opensslAccepts(t, folder, "index", response, a.certificates, date) {
					t.Errorf("%s: want openssl to accept the response for its statement only", a.name)
				}
				text := tool(t, "openssl", "ts", "-reply", "-text", "-in", filepath.Join(folder, response))
				if !bytes.Contains(text, []byte("Hash Algorithm: "+hash)) {
					t.Errorf("%s did not use %s:\n%s", a.name, hash, text)
				}
				out := tool(t, lacre, "receipt", "verify", receipt, "--trust", filepath.Join(dir, "trust"),
					"--authorities", a.certificates, "--strict=false")
				if !bytes.Contains(out, []byte("according to "+a.name)) {
					t.Errorf("%s does not date the receipt:\n%s", a.name, out)
				}
			}
		})
	}

	t.Run("a wrong password", func(t *testing.T) {
		wrong := privateFile(t, []byte(strings.Replace(accounts, "open", "shut", 1)))
		command := exec.CommandContext(t.Context(), lacre, append(feed, wrong, "--dir", t.TempDir())...)
		out, err := command.CombinedOutput()
		if command.ProcessState.ExitCode() != 2 || !bytes.Contains(out, []byte("returned 401")) ||
			!bytes.Contains(out, []byte("number 0")) || bytes.Contains(out, []byte("sesame")) {
			t.Errorf("%v; want exit code 2, a stamp by the others, and no password:\n%s", err, out)
		}
	})

	t.Run("the development authority", func(t *testing.T) {
		if !opensslAccepts(t, filepath.Join(dir, "feeder", "public", "timestamps"), "000000.txt", "000000-1.tsr",
			filepath.Join(dir, "authorities.pem"), time.Now().Unix()) {
			t.Error("openssl rejects the response")
		}
	})
}
