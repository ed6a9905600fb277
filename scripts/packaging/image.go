package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// imageUser is the user and group id that the container runs with.
const imageUser = 65532

// image writes the container image as an archive for "docker load", "podman load" and tools that read OCI layouts.
func (r *release) image(arch, binary string) error {
	img, err := r.buildImage(arch, binary)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "raftmq-image-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	tag := "raftmq:" + r.version
	path, err := layout.Write(dir, empty.Index)
	if err != nil {
		return err
	}
	if err := path.AppendImage(img, layout.WithAnnotations(map[string]string{
		"org.opencontainers.image.ref.name": r.version,
		"io.containerd.image.name":          "docker.io/library/" + tag,
	})); err != nil {
		return err
	}
	manifest, err := dockerManifest(img, tag)
	if err != nil {
		return err
	}
	return r.write(fmt.Sprintf("raftmq-%s-linux-%s.image.tar", r.version, arch), func(f *os.File) error {
		t := &tree{Writer: tar.NewWriter(f), time: r.time}
		t.text("manifest.json", manifest)
		t.file("oci-layout", filepath.Join(dir, "oci-layout"), 0o644)
		t.file("index.json", filepath.Join(dir, "index.json"), 0o644)
		t.folder("blobs", 0o755, 0)
		t.files("blobs/sha256", filepath.Join(dir, "blobs", "sha256"))
		return t.close()
	})
}

// buildImage has the binary, the manual, its user and its data folder, and nothing else.
func (r *release) buildImage(arch, binary string) (v1.Image, error) {
	var files bytes.Buffer
	t := &tree{Writer: tar.NewWriter(&files), time: r.time}
	t.folder("etc", 0o755, 0)
	t.text("etc/passwd", fmt.Sprintf("root:x:0:0::/:\nraftmq:x:%d:%[1]d::/var/lib/raftmq:\n", imageUser))
	t.text("etc/group", fmt.Sprintf("root:x:0:\nraftmq:x:%d:\n", imageUser))
	t.folder("tmp", 0o1777, 0)
	t.folder("usr", 0o755, 0)
	t.folder("usr/bin", 0o755, 0)
	t.file("usr/bin/raftmq", binary, 0o755)
	t.folder("usr/share", 0o755, 0)
	t.folder(sharedFolder, 0o755, 0)
	r.addManual(t, sharedFolder)
	t.folder("var", 0o755, 0)
	t.folder("var/lib", 0o755, 0)
	t.folder("var/lib/raftmq", 0o750, imageUser)
	if err := t.close(); err != nil {
		return nil, err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(files.Bytes())), nil
	}, tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	img := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	history := v1.History{Created: v1.Time{Time: r.time}, CreatedBy: "scripts/release"}
	if img, err = mutate.Append(img, mutate.Addendum{Layer: layer, History: history}); err != nil {
		return nil, err
	}
	config, err := img.ConfigFile()
	if err != nil {
		return nil, err
	}
	config = config.DeepCopy()
	config.Architecture, config.OS, config.Created = arch, "linux", v1.Time{Time: r.time}
	config.Config = v1.Config{
		User:       fmt.Sprintf("%d:%[1]d", imageUser),
		Env:        []string{"PATH=/usr/bin", "HOME=/var/lib/raftmq", "RAFTMQ_DATA_DIR=/var/lib/raftmq"},
		Entrypoint: []string{"/usr/bin/raftmq"},
		Cmd:        []string{"server", "--standalone"},
		WorkingDir: "/var/lib/raftmq",
		StopSignal: "SIGTERM",
		Volumes:    map[string]struct{}{"/var/lib/raftmq": {}},
		ExposedPorts: map[string]struct{}{
			"9876/tcp": {}, "9877/tcp": {}, "9878/tcp": {}, "9878/udp": {}, "9879/tcp": {}, "9882/tcp": {},
			"9886/tcp": {},
		},
		Labels: map[string]string{
			"org.opencontainers.image.title":    "RaftMQ",
			"org.opencontainers.image.version":  r.version,
			"org.opencontainers.image.licenses": "Apache-2.0",
		},
	}
	return mutate.ConfigFile(img, config)
}

// dockerManifest is manifest.json, which "docker load" reads: paths in the OCI layout.
func dockerManifest(img v1.Image, tag string) (string, error) {
	config, err := img.ConfigName()
	if err != nil {
		return "", err
	}
	layers, err := img.Layers()
	if err != nil {
		return "", err
	}
	var list string
	for i, l := range layers {
		digest, err := l.Digest()
		if err != nil {
			return "", err
		}
		if i > 0 {
			list += ","
		}
		list += fmt.Sprintf("%q", "blobs/sha256/"+digest.Hex)
	}
	if list == "" {
		return "", errors.New("the image has no layer")
	}
	return fmt.Sprintf(`[{"Config":%q,"RepoTags":[%q],"Layers":[%s]}]`+"\n",
		"blobs/sha256/"+config.Hex, tag, list), nil
}
