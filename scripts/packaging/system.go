package main

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb" // registers the format
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm" // registers the format
)

// systemPackage writes the deb or rpm package that nfpm.yaml describes, with the manual.
func (r *release) systemPackage(format, arch, binary string) error {
	root, err := filepath.Abs(r.root)
	if err != nil {
		return err
	}
	b, err := os.ReadFile(filepath.Join(root, "scripts", "packaging", "nfpm.yaml"))
	if err != nil {
		return err
	}
	config, err := nfpm.Parse(strings.NewReader(os.Expand(string(b), func(name string) string {
		return map[string]string{"ARCH": arch, "VERSION": r.version, "BINARY": binary, "ROOT": root}[name]
	})))
	if err != nil {
		return err
	}
	info, err := config.Get(format)
	if err != nil {
		return err
	}
	manual, err := r.manualContents()
	if err != nil {
		return err
	}
	info.Contents = append(info.Contents, manual...)
	info = nfpm.WithDefaults(info)
	info.MTime = r.time
	if err := nfpm.PrepareForPackager(info, format); err != nil {
		return err
	}
	packager, err := nfpm.Get(format)
	if err != nil {
		return err
	}
	for _, c := range info.Contents {
		c.FileInfo.MTime = r.time
	}
	name := packager.ConventionalFileName(info)
	if name == "" {
		return fmt.Errorf("no file name")
	}
	return r.write(name, func(f *os.File) error { return packager.Package(info, f) })
}

// manualContents sets the modes itself, so that a package does not depend on the umask of the clone.
func (r *release) manualContents() (contents files.Contents, err error) {
	err = r.walkManual(func(name, source string, isFolder bool) error {
		c := &files.Content{Destination: path.Join("/", sharedFolder, name)}
		if isFolder {
			c.Type = files.TypeDir
			c.FileInfo = &files.ContentFileInfo{Mode: 0o755}
		} else {
			c.Source = source
			c.FileInfo = &files.ContentFileInfo{Mode: 0o644}
		}
		contents = append(contents, c)
		return nil
	})
	return contents, err
}
