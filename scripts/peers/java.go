package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"raftmq/cmd/raftmq/benchtool/payload"
)

// jars is a Maven project in the work tree, and the version whose jars it fetches.
type jars struct{ name, pom, version string }

func (j jars) dir() string {
	return filepath.Join(must(os.UserCacheDir()), "raftmq-peers", j.name+"-"+j.version)
}

func (j jars) classPath() string { return filepath.Join(j.dir(), "*") }

func (j jars) fetch(ctx context.Context) error {
	complete := filepath.Join(j.dir(), "complete")
	if _, err := os.Stat(complete); err == nil {
		return nil
	}
	_, err := output(ctx, "mvn", "-q", "-B", "-f", j.pom, "-D"+j.name+".version="+j.version,
		"dependency:copy-dependencies", "-DoutputDirectory="+j.dir())
	if err != nil {
		return err
	}
	return os.WriteFile(complete, nil, 0o644)
}

// javaClient is a JVM with a stock producer. It lives through all turns, so that it warms up only once.
type javaClient struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out io.Reader
}

// javaClient returns the JVM that runs a class of the folder java, and starts it the first time.
func (m *machine) javaClient(ctx context.Context, class string, libraries jars) (*javaClient, error) {
	if j := m.clients[class]; j != nil {
		return j, nil
	}
	bodies := filepath.Join(m.dir, class+".bodies")
	err := writeBodies(bodies, m.load)
	if err == nil {
		_, err = output(ctx, "javac", "-proc:none", "-d", m.dir, "-cp", libraries.classPath(),
			"-sourcepath", "scripts/peers/java", "scripts/peers/java/"+class+".java")
	}
	if err != nil {
		return nil, err
	}
	j := &javaClient{cmd: exec.CommandContext(ctx, "java", "-Drocketmq.log.level=OFF", "-Duser.home="+m.dir,
		"-Drmq.logback.configurationFile=rmq.client.logback.xml", // else it takes the broker's, from the same jars
		keepCompilers, "-cp", m.dir+":"+libraries.classPath(), class, bodies, fmt.Sprint(m.size))}
	j.cmd.Stderr = os.Stderr
	if j.in, err = j.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if j.out, err = j.cmd.StdoutPipe(); err != nil {
		return nil, err
	}
	if err := j.cmd.Start(); err != nil {
		return nil, err
	}
	m.clients[class] = j
	return j, nil
}

// writeBodies writes more bodies than any compressor here looks back on. Turns.java makes each differ when it comes
// again.
func writeBodies(path string, l load) error {
	fill, all := payload.New(l.body), make([]byte, (32<<20/l.size+1)*l.size)
	for body := range slices.Chunk(all, l.size) {
		fill(body)
	}
	return os.WriteFile(path, all, 0o644)
}

// send runs one turn against a target, whose form depends on the class.
func (j *javaClient) send(target string, l load) (result, error) {
	rate, err := j.ask("send", target, l.connections, l.inFlight, l.duration.Milliseconds())
	return result{rate: rate}, err
}

func (j *javaClient) ask(words ...any) (answer float64, err error) {
	if _, err = fmt.Fprintln(j.in, words...); err == nil {
		_, err = fmt.Fscanln(j.out, &answer)
	}
	if err != nil {
		return 0, fmt.Errorf("the Java client: %w", err)
	}
	return answer, nil
}

func (j *javaClient) close() {
	_ = j.in.Close() // it ends with its input
	_ = j.cmd.Wait() // ask has reported a failure
}
