# Functions that the steps share.
export DEBIAN_FRONTEND=noninteractive HOME=/root
PS4='+ ${SECONDS}s '
cgroups=/sys/fs/cgroup
[ ! -e /srv/remembered ] || source /srv/remembered

# remember NAME VALUE sets a variable, also for later steps.
remember() {
  test -n "$2"
  printf '%s=%q\n' "$1" "$2" >>/srv/remembered
  source /srv/remembered
}

# await COMMAND... repeats the command until it succeeds. Emulation on a busy machine is very slow.
await() {
  local deadline=$((SECONDS + 900))
  until "$@"; do
    ((SECONDS < deadline)) || return
    sleep 3
  done
}

# signed SERVICE PATH CURL-ARGUMENTS...
signed() {
  curl -sS --fail-with-body --retry 5 --aws-sigv4 "aws:amz:us-east-1:$1" -u "$keys" "${@:3}" "http://127.0.0.1:9999$2"
}
ec2() { signed ec2 / -d "Version=2016-11-15&Action=$1"; }
iam() { signed iam / -d "Version=2010-05-08&Action=$1" "${@:2}"; }
lambda() { signed lambda "/2015-03-31/functions$1" -H 'Content-Type: application/json' "${@:2}"; }
json() { signed "$1" / -H 'Content-Type: application/x-amz-json-1.1' -H "X-Amz-Target: $2" -d "$3"; }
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

# invoke FUNCTION EVENT
invoke() { lambda "/$1/invocations" -d "$2" | tee /dev/stderr; }

# selftest requires every check to pass that one node without Ceph or an identity provider can run.
selftest() {
  spinifex selftest --timeout 10m --output json | tee /dev/stderr >/run/selftest.json
  test "$(jq -r '.checks[] | select(.status != "passed") | .check' /run/selftest.json | xargs)" = \
    'replicated-volume network sign-on'
}

# application PATH CURL-ARGUMENTS... requests a page of the tutorial's application.
application() { curl -fsS -m 120 --cacert /srv/acm.pem --connect-to "::$balancer:" "${@:2}" "$url$1"; }
