//go:build debian

package instances

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/machinelab"
)

// volumeUserData has the lines of AWS's guide to EBS volumes, in two variants.
const volumeUserData = `#!/bin/bash -eux
while [ ! -b /dev/sdf ]; do sleep 1; done
mkfs -t ext4 /dev/sdf
mkdir /data
mount /dev/sdf /data
echo first >/data/file
echo '/dev/sdf /data ext4 defaults,nofail 0 2' >>/etc/fstab

mkfs.xfs /dev/xvdg
mkdir /logs
echo "UUID=$(blkid -s UUID -o value /dev/xvdg) /logs xfs defaults,noatime 0 2" >>/etc/fstab
mount -a
echo second >/logs/file
`

const buildWebImage = `mkdir web; cp /bin/busybox web/
printf '%s\n' 'FROM scratch' 'COPY busybox /bin/' 'RUN ["/bin/busybox", "--install", "-s", "/bin"]' \
	'RUN mkdir /www && echo hello >/www/index.html' >web/Dockerfile
sudo docker build -q -t web web`

func TestDebianVolumesDockerAndCLI(t *testing.T) {
	u, image := newDebianUser(t)
	u.ec2("authorize-security-group-ingress --group-name default --protocol tcp --port 80 --cidr 0.0.0.0/0")
	u.launch("--image-id", image, "--user-data", volumeUserData, "--block-device-mappings",
		"DeviceName=/dev/sdf,Ebs={VolumeSize=1}", "DeviceName=/dev/sdg,Ebs={VolumeSize=2}")
	assert.Equal(t, "first\nsecond", u.ssh("cat /mnt/sdf/file /mnt/sdg/file"))
	assert.ElementsMatch(t, []string{"xvda 8G", "sdf 1G", "sdg 2G"}, strings.Split(u.ssh("lsblk -nro NAME,SIZE"), "\n"))
	assert.Equal(t, "sdg", u.ssh("curl -fsS http://169.254.169.254/latest/meta-data/block-device-mapping/ebs2"))
	assert.Contains(t, u.ec2("get-console-output --instance-id", u.instance), "(/dev/sdf, ext4) is mounted at /mnt/sdf")
	assert.Contains(t, u.ssh("bash -lic true"), "This instance is a system container")

	// The mirror is no S3, but only a CLI that reads the variable gets its 404.
	assert.Contains(t, u.ssh("! AWS_ENDPOINT_URL=http://mirror.example aws --no-sign-request --region us-east-1 "+
		"s3api head-bucket --bucket none 2>&1"), "(404)")

	assert.Equal(t, "overlay2", u.ssh("sudo docker info -f '{{.Driver}}'"))
	u.ssh(buildWebImage)
	assert.Equal(t, "first", u.ssh("sudo docker run --rm --memory 64m -v /data:/data:ro -v /etc:/host:ro "+
		"-v named:/named:ro web cat /data/file 2>errors || cat errors"))
	assert.Contains(t, u.ssh("sudo docker run --rm web wget -qO- http://mirror.example/Packages"), "greeting")
	u.ssh("sudo docker run -d --name web --restart always -p 80:80 web httpd -f -h /www")
	assert.Equal(t, "hello", u.ssh("sudo docker exec web cat /www/index.html"))
	u.awaitWeb()

	u.onInstance("reboot-instances")
	u.awaitBoot()
	assert.Equal(t, "first\nsecond", u.ssh("cat /data/file /logs/file"))
	u.awaitWeb()
	u.onInstance("terminate-instances")
	machinelab.Await(t, func() (bool, string) {
		state := u.onInstance("describe-instances --query Reservations[0].Instances[0].State.Name")
		return state == "terminated", state
	})
	machinelab.NoGarbage(t, u.node)
}

// awaitWeb waits for the port that a container has published.
func (u *debianUser) awaitWeb() {
	request, err := http.NewRequestWithContext(u.t.Context(), http.MethodGet, "http://"+u.ip, nil)
	require.NoError(u.t, err)
	client := http.Client{Timeout: machinelab.Patience / 10}
	machinelab.Await(u.t, func() (bool, string) {
		response, err := client.Do(request)
		if err != nil {
			return false, err.Error()
		}
		defer response.Body.Close()
		return response.StatusCode == http.StatusOK, response.Status
	})
}
