package storagetest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	bucket = "purgelab"
	region = "us-east-1"
)

// startSeaweedFS starts an S3 server with one bucket in a temporary directory.
func startSeaweedFS() (*Server, error) {
	weed, err := exec.LookPath("weed")
	if err != nil {
		return nil, errors.New("weed of SeaweedFS is not on PATH; make engines installs it")
	}
	ports, err := freePorts(8)
	if err != nil {
		return nil, err
	}
	s := &Server{Addr: "127.0.0.1:" + ports[0]}
	client, err := s3Client(s.Addr)
	if err != nil {
		return nil, err
	}
	if s.dir, err = os.MkdirTemp("", "seaweedfs"); err != nil {
		return nil, err
	}
	s.args = []string{
		weed, "server", "-dir=" + s.dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3.ip.bind=127.0.0.1",
		"-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=1024", "-volume.max=16",
		"-volume.minFreeSpace=0", "-s3", "-s3.config=s3.json", "-s3.port.iceberg=0",
		"-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock",
	}
	for i, service := range []string{"s3", "master", "volume", "filer"} {
		s.args = append(s.args, "-"+service+".port="+ports[2*i], "-"+service+".port.grpc="+ports[2*i+1])
		s.litter = append(s.litter, filepath.Join(os.TempDir(), "seaweedfs-"+service+"-grpc-"+ports[2*i+1]+".sock"))
	}
	s.ready = func(ctx context.Context) error {
		_ = client.MakeBucket(ctx, bucket, minio.MakeBucketOptions{}) // it exists after a restart
		_, err := client.PutObject(ctx, bucket, "ready", strings.NewReader("ready"), 5, minio.PutObjectOptions{})
		return err
	}
	identities := fmt.Sprintf(`{"identities": [{"name": %q, "credentials": [{"accessKey": %[1]q, "secretKey": %q}], "actions": ["Admin", "Read", "Write", "List"]}]}`, User, Password)
	if err = os.WriteFile(filepath.Join(s.dir, "s3.json"), []byte(identities), 0o600); err == nil {
		err = s.Start()
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func s3Client(addr string) (*minio.Client, error) {
	return minio.New(addr, &minio.Options{Creds: credentials.NewStaticV4(User, Password, ""), Region: region, MaxRetries: 1})
}

func s3URL(addr, prefix string) string {
	return fmt.Sprintf("s3://%s:%s@%s/%s?endpoint=http://%s&region=%s", User, Password, bucket, prefix, addr, region)
}
