# An instance and a task work beside systemd, and keep their limits.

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

: an instance with an encrypted root volume keeps its CPU limit
image=$(spinifex images import ./image.tar --name tiny)
root=$(ec2 "DescribeImages&ImageId.1=$image" | grep -oP '<rootDeviceName>\K[^<]+')
encrypted="BlockDeviceMapping.1.DeviceName=$root&BlockDeviceMapping.1.Ebs.Encrypted=true"
launched=$(ec2 "RunInstances&ImageId=$image&InstanceType=t2.micro&MinCount=1&MaxCount=1&$encrypted")
remember instance "$(grep -oP '<instanceId>\K[^<]+' <<<"$launched")"
await running "$instance"
has "$instance" cpu.max '100000 100000'
reload_systemd
has "$instance" cpu.max '100000 100000'
systemctl stop spinifex
reload_systemd
has "$instance" cpu.max '100000 100000'
systemctl start spinifex

: its volume is opened by dm-crypt
grep CRYPT-LUKS /sys/block/dm-*/dm/uuid
spinifex machines exec "$instance" -- sh -c 'echo written before the reboot >/note'

: it has our AppArmor profile, and room for its neighbours
spinifex machines exec "$instance" -- cat /proc/1/attr/current /proc/self/attr/current >/run/profiles
test "$(grep -cx 'spinifex-guest (enforce)' /run/profiles)" = 2
for family in ipv4 ipv6; do
  test "$(sysctl -n net.$family.neigh.default.gc_thresh3)" -gt 1024
done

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

ecs StopTask "{\"task\": \"$task\"}"
