// Command packaging makes the files of a release from binaries that scripts/release has built: archives, deb and rpm
// packages, container images and the Helm chart. The same binaries and time give the same bytes.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// release is what the packages of one version have in common.
type release struct {
	version string
	time    time.Time // of everything in them
	root    string    // of the source
	out     string
}

func main() {
	r := release{}
	flag.StringVar(&r.version, "version", "", "version of raftmq")
	seconds := flag.Int64("time", 0, "modification time of all files, in seconds since 1970")
	flag.StringVar(&r.root, "root", "../..", "folder of the source")
	flag.StringVar(&r.out, "out", "", "folder for the packages")
	system := flag.String("system", "linux", "operating system of the binary, as Go names it")
	arch := flag.String("arch", "amd64", "architecture of the binary, as Go names it")
	binary := flag.String("binary", "", "the raftmq binary")
	flag.Parse()
	r.time = time.Unix(*seconds, 0).UTC()
	if err := r.pack(*system, *arch, *binary); err != nil {
		fmt.Fprintln(os.Stderr, "packaging:", err)
		os.Exit(1)
	}
}

// pack writes all packages for one system and architecture.
func (r *release) pack(system, arch, binary string) error {
	switch system {
	case "windows":
		return r.windowsArchive(arch, binary)
	case "darwin":
		return r.archive(system, arch, binary)
	}
	if err := errors.Join(r.archive(system, arch, binary), r.chart()); err != nil {
		return err
	}
	for _, format := range []string{"deb", "rpm"} {
		if err := r.systemPackage(format, arch, binary); err != nil {
			return fmt.Errorf("%s for %s: %w", format, arch, err)
		}
	}
	return r.image(arch, binary)
}

// file returns the path of one of this folder's files.
func (r *release) file(name string) string {
	return filepath.Join(r.root, "scripts", "packaging", "files", name)
}

// write makes a file of the release with what fill writes to it.
func (r *release) write(name string, fill func(*os.File) error) error {
	path := filepath.Join(r.out, name)
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	if err := fill(f); err != nil {
		f.Close()
		return fmt.Errorf("write %s: %w", path, err)
	}
	return f.Close()
}
