package processtest

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// javaProgram is a program of testdata/frameworks, with what the manual gives it.
type javaProgram struct {
	class        string
	dependencies string // Maven coordinates in any text
	code, yaml   string
	env          []string
}

var (
	mavenCoordinates = regexp.MustCompile(`([\w.]+):([\w.-]+):([\d.]+)`)
	smallJVM         = []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"}
)

func (c shopCluster) runJavaTool(name string, args ...string) {
	c.t.Helper()
	cmd := exec.CommandContext(c.t.Context(), name, args...)
	cmd.Env = append(os.Environ(), "JDK_JAVA_OPTIONS="+strings.Join(smallJVM, " "))
	if out, err := cmd.CombinedOutput(); err != nil {
		c.t.Fatalf("%s: %v\n%s", name, err, out)
	}
}

// fetchJars returns a folder in the user's cache with the jars of some dependencies.
func (c shopCluster) fetchJars(dependencies string) string {
	pom := "<project><modelVersion>4.0.0</modelVersion><groupId>raftmq</groupId><artifactId>shop</artifactId>" +
		"<version>1</version><dependencies>"
	for _, m := range mavenCoordinates.FindAllStringSubmatch(dependencies, -1) {
		pom += fmt.Sprintf("<dependency><groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version>"+
			"</dependency>", m[1], m[2], m[3])
	}
	pom += "</dependencies></project>"
	cache, err := os.UserCacheDir()
	c.must(err)
	dir := filepath.Join(cache, "raftmq-frameworks", fmt.Sprintf("%.8x", sha256.Sum256([]byte(pom))))
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	file := filepath.Join(c.t.TempDir(), "pom.xml")
	c.must(os.WriteFile(file, []byte(pom), 0o600))
	c.runJavaTool("mvn", "-q", "-B", "-f", file, "dependency:copy-dependencies", "-DoutputDirectory="+dir+".part")
	c.must(os.Rename(dir+".part", dir))
	return dir
}

// javaApp is a running javaProgram. Driver.java describes its input and output.
type javaApp struct {
	*server
	c            shopCluster
	input        io.Writer
	acknowledged []string
	attempts     int
}

// startJava compiles a program, and starts it with a gateway of its own.
func (c shopCluster) startJava(p javaProgram) *javaApp {
	jars, dir, gateway := c.fetchJars(p.dependencies), c.t.TempDir(), c.startGateway()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		c.must(os.WriteFile(path, []byte(strings.ReplaceAll(text, "127.0.0.1:9876", gateway)), 0o600))
		return path
	}
	template, err := os.ReadFile("testdata/frameworks/" + p.class + ".java")
	c.must(err)
	source := strings.Replace(string(template), "// The test inserts the manual's code here.", p.code, 1)
	write("application.yaml", p.yaml)
	classPath := dir + ":" + jars + "/*"
	c.runJavaTool("javac", "-J"+smallJVM[0], "-J"+smallJVM[1], "-proc:none", "-cp", classPath, "-d", dir,
		"testdata/frameworks/Driver.java", write(p.class+".java", source))

	cmd := exec.Command("env", slices.Concat(p.env,
		[]string{"GATEWAY=" + gateway, "SECRET_KEY=" + c.credentials("shop").SecretKey, "java"}, smallJVM,
		[]string{"-Duser.home=" + dir, "-cp", classPath, "shop.Driver", p.class})...)
	cmd.Dir = jars
	input, err := cmd.StdinPipe()
	c.must(err)
	return &javaApp{server: startProcess(c.t, cmd), c: c, input: input}
}

func (a *javaApp) count(line string) int { return strings.Count(a.stdout.String(), line+"\n") }

// awaitAny waits until the program has printed any of some lines.
func (a *javaApp) awaitAny(lines ...string) {
	a.t.Helper()
	a.c.await(func() string {
		if slices.ContainsFunc(lines, func(line string) bool { return a.count(line) > 0 }) {
			return ""
		}
		missing := fmt.Sprintf("the program has not printed %q:\n%s%s", lines, a.stdout.String(), a.stderr.String())
		select {
		case <-a.done:
			a.t.Fatal(missing)
		default:
		}
		return missing
	})
}

// beginSends has the program send some bodies one after the other. The result waits, and counts the failed sends.
func (a *javaApp) beginSends(bodies ...string) (wait func() (failed int)) {
	_, err := fmt.Fprintln(a.input, strings.Join(bodies, "\n"))
	a.c.must(err)
	return func() (failed int) {
		for _, body := range bodies {
			a.awaitAny("sent "+body, "failed "+body)
			if a.count("sent "+body) > 0 {
				a.acknowledged = append(a.acknowledged, body)
			} else {
				failed++
			}
		}
		return failed
	}
}

func (a *javaApp) mustSend(bodies ...string) {
	a.t.Helper()
	wait := a.beginSends(bodies...)
	if failed := wait(); failed > 0 {
		a.t.Fatalf("%d sends have failed:\n%s", failed, a.stderr.String())
	}
}

func (a *javaApp) newBodies(n int) (bodies []string) {
	for range n {
		a.attempts++
		bodies = append(bodies, fmt.Sprint("order-", a.attempts))
	}
	return bodies
}

// awaitDeliveries waits until each listener has got every acknowledged message.
func (a *javaApp) awaitDeliveries(listeners ...string) (duplicates int) {
	a.t.Helper()
	for _, listener := range listeners {
		for _, body := range a.acknowledged {
			a.awaitAny(listener + " got " + body)
			duplicates += a.count(listener+" got "+body) - 1
		}
	}
	return duplicates
}
