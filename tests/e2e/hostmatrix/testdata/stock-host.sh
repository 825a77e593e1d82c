# Runs in a stock Debian 13: the package, an instance and a task, beside systemd, Docker and ufw.
set -Eeuxo pipefail
PS4='+ ${SECONDS}s '
trap '((BASH_SUBSHELL)) || { journalctl -u spinifex -n 60 --no-pager; spinifex machines ls; iptables -S; }' ERR
export DEBIAN_FRONTEND=noninteractive HOME=/root
cgroups=/sys/fs/cgroup

# await COMMAND... repeats the command until it succeeds. Emulation on a busy machine is very slow.
await() {
  local deadline=$((SECONDS + 900))
  until "$@"; do
    ((SECONDS < deadline))
    sleep 3
  done
}

# signed SERVICE CURL-ARGUMENTS...
signed() {
  curl -sS --fail-with-body --retry 5 --aws-sigv4 "aws:amz:us-east-1:$1" -u "$keys" "${@:2}" http://127.0.0.1:9999/
}
ec2() { signed ec2 -d "Version=2016-11-15&Action=$1"; }
json() { signed "$1" -H 'Content-Type: application/x-amz-json-1.1' -H "X-Amz-Target: $2" -d "$3"; }
ecr() { json ecr "AmazonEC2ContainerRegistry_V20150921.$1" "$2"; }
ecs() { json ecs "AmazonEC2ContainerServiceV20141113.$1" "$2"; }

# neighbour NAME NETWORK connects a web server at NETWORK.2 that has this host as its router.
neighbour() {
  ip netns add "$1"
  ip link add "$1" up type veth peer eth0 netns "$1"
  ip address add "$2.1/24" dev "$1"
  printf '%s\n' 'link set eth0 up' "address add $2.2/24 dev eth0" "route add default via $2.1" | ip -n "$1" -batch -
  ip netns exec "$1" busybox httpd -h /etc
}
routes_for_neighbours() { ip netns exec outside curl -sf -m 10 http://198.51.100.2/hostname; }
reaches_outside() { spinifex machines exec "$instance" -- timeout 20 wget -qO- http://192.0.2.2/hostname; }

# has MACHINE FILE VALUE checks a file of a machine's cgroup.
has() { grep -x "$3" "$cgroups"/spinifex-*"$1"/"$2"; }
running() { spinifex machines ls | grep "$1.*running"; }

# A reload alone may leave the root cgroup untouched. systemd disables a controller when the last unit using it ends.
reload_systemd() {
  systemd-run --quiet --unit uses-cpu --property CPUQuota=50% sleep infinity
  systemctl stop uses-cpu
  systemctl daemon-reload
}

# push_image stores image.tar in the cloud's registry as tiny:latest, and sets $uri.
push_image() {
  uri=$(ecr CreateRepository '{"repositoryName": "tiny"}' | jq -r .repository.repositoryUri)
  local token file url=http://${uri%%/*}/v2/${uri#*/}
  token=$(ecr GetAuthorizationToken '{}' | jq -r '.authorizationData[0].authorizationToken')
  registry() { curl -sS --fail-with-body -H "Authorization: Basic $token" "$@"; }
  digest() { printf 'sha256:%.64s' "$(sha256sum "$1")"; }
  describe() { echo "{\"mediaType\": \"application/vnd.oci.image.$1\", \"digest\": \"$(digest "$2")\", \"size\": $(stat -c %s "$2")}"; }
  echo "{\"os\": \"linux\", \"architecture\": \"amd64\", \"rootfs\": {\"type\": \"layers\", \"diff_ids\": [\"$(digest image.tar)\"]}}" >config
  for file in image.tar config; do
    registry -H 'Content-Type: application/octet-stream' --data-binary "@$file" "$url/blobs/uploads/?digest=$(digest $file)"
  done
  registry -X PUT -H 'Content-Type: application/vnd.oci.image.manifest.v1+json' "$url/manifests/latest" \
    -d "{\"schemaVersion\": 2, \"config\": $(describe config.v1+json config), \"layers\": [$(describe layer.v1.tar image.tar)]}"
}

test "$(stat -fc %T $cgroups)" = cgroup2fs
test "$(grep -cw cpu $cgroups/cgroup.subtree_control)" = 0
neighbour outside 192.0.2
neighbour storage 198.51.100
ip route add default via 192.0.2.2

dpkg -i spinifex.deb
systemctl enable --now spinifex
await spinifex env
eval "$(spinifex env --shell sh)"
keys=$(awk '/^aws_(access_key_id|secret_access_key)/ { print $3 }' "$AWS_SHARED_CREDENTIALS_FILE" | head -2 | paste -sd:)

: an instance keeps its CPU limit
image=$(spinifex images import ./image.tar --name tiny)
instance=$(ec2 "RunInstances&ImageId=$image&InstanceType=t2.micro&MinCount=1&MaxCount=1" | grep -om1 '\bi-[0-9a-f]\{17\}' | sed -n 1p)
await running "$instance"
has "$instance" cpu.max '100000 100000'
reload_systemd
has "$instance" cpu.max '100000 100000'
systemctl stop spinifex
reload_systemd
has "$instance" cpu.max '100000 100000'
systemctl start spinifex

: it reaches the outside, and the host is no router
await reaches_outside
if routes_for_neighbours; then false; fi

: a task keeps its CPU limit, and cannot swap
await ec2 DescribeVpcs
push_image
container="\"image\": \"$uri\", \"command\": [\"sleep\", \"100000\"]"
ecs CreateCluster '{}'
ecs RegisterTaskDefinition "{\"family\": \"pair\", \"networkMode\": \"none\", \"cpu\": \"256\", \"memory\": \"128\",
  \"containerDefinitions\": [{\"name\": \"a\", $container}, {\"name\": \"b\", $container}]}"
task=$(ecs RunTask '{"taskDefinition": "pair"}' | tee /dev/stderr | jq -er '.tasks[0].taskArn | split("/")[-1]')
await running "$task"
reload_systemd
has "$task" cpu.max '25000 100000'
has "$task" memory.max $((128 << 20))
has "$task" memory.swap.max 0
has "$instance" cpu.max '100000 100000'

: Docker starts later, and both work
systemctl unmask docker.socket docker.service containerd.service
systemctl start docker
iptables -S FORWARD | grep -x -- '-P FORWARD DROP'
await reaches_outside
docker import image.tar tiny
await docker run --rm tiny timeout 20 wget -qO- http://192.0.2.2/hostname
if routes_for_neighbours; then false; fi

: ufw is enabled and reloaded
ufw allow from 192.0.2.0/24 to any app spinifex-cluster
ufw default reject routed
ufw --force enable
await reaches_outside
ufw reload
await reaches_outside
if routes_for_neighbours; then false; fi
iptables -S FORWARD

: removing the package leaves no rules
dpkg --remove spinifex
test "$(iptables -S | grep -c SPINIFEX)" = 0

echo passed >result
mount -o remount,ro /srv # writes the journal back for the test, which reads the disk
