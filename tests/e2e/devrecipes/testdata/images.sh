# Runs both images with podman, whose state is in the working directory.
set -euxo pipefail
work=$PWD
cat >containers.conf <<END
[containers]
default_ulimits = []
[network]
network_backend = "netavark"
network_config_dir = "$work/networks"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
lock_type = "file"
END
printf '[storage]\ndriver = "overlay"\ngraphroot = "%s"\nrunroot = "/run/containers"\n' "$work/storage" >storage.conf
export HOME=$work CONTAINERS_CONF=$work/containers.conf CONTAINERS_STORAGE_CONF=$work/storage.conf
pytest() {
  "$ROOT/.tools/pytest/bin/python" -B -m pytest -p no:cacheprovider --tb=short "$@"
}
eventually() {
  local deadline=$((SECONDS + 90))
  until "$@"; do
    ((SECONDS < deadline))
    sleep 0.5
  done
}
trap 'podman ps -aq | xargs -rn1 podman logs --tail 30; podman rm -af -t 0' EXIT
podman load -qi "$ARCHIVES/plain.tar"
podman load -qi "$ARCHIVES/functions.tar"
cd "$ROOT/examples/testing/pytest"

: The default command is a durable node, and is not reported as unhealthy.
podman run -d --name node localhost/spinifex
eventually podman exec node spinifex env
podman healthcheck run node
podman rm -f -t 0 node

: The recipe of the manual.
eval "$RECIPE"

: The plain image, under a port that the container does not know.
podman run -d --name plain -p 127.0.0.1:14566:5000 localhost/spinifex dev --listen 0.0.0.0:5000
eventually podman healthcheck run plain
AWS_ENDPOINT_URL=http://localhost:14566 pytest -k bucket_queue_and_secret
podman rm -f -t 0 plain

: A cloud is healthy only after its init scripts, which have the AWS CLI.
mkdir "$work/init"
echo 'aws s3 mb s3://seeded && mkfifo /tmp/go && cat /tmp/go' >"$work/init/seed.sh"
podman run -d --name slow -p 127.0.0.1:24566:4566 -v "$work/init:/init:ro" localhost/spinifex-functions \
  dev --listen 0.0.0.0:4566 --functions processes --init /init
eventually podman exec slow test -p /tmp/go
if podman healthcheck run slow; then exit 1; fi
podman exec slow sh -c 'echo >/tmp/go'
eventually podman healthcheck run slow
AWS_ENDPOINT_URL=http://localhost:24566 pytest -k signed_receipt
podman rm -f -t 0 slow

: Compose, by the name of the service and through the published port.
cd ..
podman-compose up -d
test "$(podman wait testing_app_1)" = 0
aws --endpoint-url http://127.0.0.1:4566 s3 ls s3://uploads/debian_version
podman-compose down
