package main

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// archive writes raftmq-VERSION-SYSTEM-ARCH.tar.gz, with one folder of that name.
func (r *release) archive(system, arch, binary string) error {
	name := fmt.Sprintf("raftmq-%s-%s-%s", r.version, system, arch)
	return r.writeTree(name+".tar.gz", func(t *tree) {
		t.folder(name, 0o755, 0)
		t.file(name+"/raftmq", binary, 0o755)
		t.file(name+"/LICENSE", filepath.Join(r.root, "LICENSE"), 0o644)
		r.addManual(t, name)
		if system == "linux" {
			t.file(name+"/raftmq.service", r.file("raftmq.service"), 0o644)
			t.file(name+"/raftmq-gateway.service", r.file("raftmq-gateway.service"), 0o644)
			t.file(name+"/raftmq.yaml", r.file("raftmq.yaml"), 0o644)
			t.files(name+"/monitoring", filepath.Join(r.root, "docs", "monitoring"))
		}
	})
}

// windowsArchive writes raftmq-VERSION-windows-ARCH.zip, with one folder of that name.
func (r *release) windowsArchive(arch, binary string) error {
	name := fmt.Sprintf("raftmq-%s-windows-%s", r.version, arch)
	return r.write(name+".zip", func(f *os.File) error {
		z := zip.NewWriter(f)
		add := func(file, path string) error {
			content, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			w, err := z.CreateHeader(&zip.FileHeader{Name: name + "/" + file, Method: zip.Deflate, Modified: r.time})
			if err == nil {
				_, err = w.Write(content)
			}
			return err
		}
		err := r.walkManual(func(file, source string, isFolder bool) error {
			if isFolder {
				return nil
			}
			return add(file, source)
		})
		if err != nil {
			return err
		}
		return errors.Join(add("raftmq.exe", binary), add("LICENSE", filepath.Join(r.root, "LICENSE")), z.Close())
	})
}

// chart writes the Helm chart as "helm package" does, but with the same bytes each time.
func (r *release) chart() error {
	dir := filepath.Join(r.root, "scripts", "helm", "raftmq")
	return r.writeTree("raftmq-"+r.version+".tgz", func(t *tree) {
		err := fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				t.file("raftmq/"+name, filepath.Join(dir, name), 0o644)
			}
			return err
		})
		t.err = errors.Join(t.err, err)
		t.file("raftmq/LICENSE", filepath.Join(r.root, "LICENSE"), 0o644)
	})
}

// writeTree writes a compressed tar file.
func (r *release) writeTree(name string, fill func(*tree)) error {
	return r.write(name, func(f *os.File) error {
		compressed, err := gzip.NewWriterLevel(f, gzip.BestCompression)
		if err != nil {
			return err
		}
		t := &tree{Writer: tar.NewWriter(compressed), time: r.time}
		fill(t)
		return errors.Join(t.close(), compressed.Close())
	})
}

// tree writes a tar file whose bytes depend on names and contents only. The first error stays.
type tree struct {
	*tar.Writer
	time time.Time
	err  error
}

func (t *tree) add(h *tar.Header, body io.Reader) {
	if t.err != nil {
		return
	}
	h.ModTime, h.Format = t.time, tar.FormatUSTAR
	if t.err = t.WriteHeader(h); t.err == nil && body != nil {
		_, t.err = io.Copy(t, body)
	}
}

func (t *tree) folder(name string, mode int64, owner int) {
	t.add(&tar.Header{Typeflag: tar.TypeDir, Name: name + "/", Mode: mode, Uid: owner, Gid: owner}, nil)
}

func (t *tree) text(name, content string) {
	t.add(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o644, Size: int64(len(content))},
		strings.NewReader(content))
}

func (t *tree) file(name, path string, mode int64) {
	f, err := os.Open(path)
	if err != nil {
		t.err = errors.Join(t.err, err)
		return
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		t.err = errors.Join(t.err, err)
		return
	}
	t.add(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: mode, Size: st.Size()}, f)
}

// files adds the files of a folder, in the order of their names.
func (t *tree) files(name, dir string) {
	list, err := os.ReadDir(dir)
	if err != nil {
		t.err = errors.Join(t.err, err)
	}
	slices.SortFunc(list, func(a, b os.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	t.folder(name, 0o755, 0)
	for _, e := range list {
		t.file(name+"/"+e.Name(), filepath.Join(dir, e.Name()), 0o644)
	}
}

func (t *tree) close() error { return errors.Join(t.err, t.Close()) }
