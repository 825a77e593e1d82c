set -eux
uname -r
# The host has no repository in which the tests could check their needs, so this script enters their namespaces.
SPINIFEX_TEST_NETLAB=1 unshare --net --mount ./netdriver.test -test.v -test.run Encryption -kernel-wireguard
grep -o '^wireguard' /proc/modules >passed
sync

# Without the module, a node runs wireguard-go under the packaged unit.
source lib.sh
trap 'journalctl -u spinifex | tail -n 60' ERR
set -E
echo 'install wireguard /bin/false' >/etc/modprobe.d/no-wireguard.conf
await rmmod wireguard
neighbour outside 192.0.2
ip route add default via 192.0.2.2
install spinifex /usr/bin/
install -m 644 ./*.service /usr/lib/systemd/system/
install -D -m 600 spinifex.toml /etc/spinifex/spinifex.toml
groupadd --system spinifex
systemctl daemon-reload
systemctl start spinifex

wireguard_go() { pgrep -f '^spinifex-wireguard '; }
# The device gets its route last.
routed() { ip route show table 478983 | grep 'dev spw'; }
replaced() { [ ! -e "/proc/$first" ] && wireguard_go && routed; }
stopped() { ! wireguard_go; }

await spinifex network encryption enable
spinifex network encryption status | grep -w wireguard-go
first=$(wireguard_go)
grep spinifex.service "/proc/$first/cgroup"

# It outlives the service, whose next process adopts it, and replaces it when it dies.
systemctl stop spinifex
routed
systemctl start spinifex
await spinifex network encryption status
test "$(wireguard_go)" = "$first"
kill -KILL "$first"
await replaced

systemctl stop spinifex
spinifex network clean
await stopped
echo wireguard-go >>passed
poweroff
