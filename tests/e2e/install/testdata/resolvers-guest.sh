# One boot of resolvers.sh. Each stage checks that the setup of the stage before has survived the reboot, undoes it,
# and sets up the next resolver.
set -euxo pipefail
exec 2>&1
export HOME=/root SPINIFEX_NETWORK_DRIVER=none
api=api.us-east-1.spinifex.internal internet=203.0.113.7

eventually() {
  for _ in $(seq 150); do "$@" && return; sleep 0.2; done
  journalctl -n 60 --no-pager
  return 1
}
resolves() { [ "$(getent ahostsv4 "$1" | awk 'NR == 1 {print $1}')" = "$2" ]; }
start_node() {
  "$@" spinifex up --share-with users >settings 2>node.log &
  node=$!
  eventually grep -q AWS_PROFILE settings
}
stop_node() { kill $node; wait $node; rm settings; }
works() {
  eventually spinifex host check
  curl -fsS https://$api/health
  spinifex env | grep -x "export AWS_ENDPOINT_URL=https://$api"
  eventually resolves s3.amazonaws.com $internet
}
snapshot() { find /etc /usr/local/share ! -name resolv.conf ! -name '*.updated' | sort; }
setup() {
  eventually resolves s3.amazonaws.com $internet
  snapshot >before
  spinifex host setup | grep "^$1 forwards"
  works
}
undo() {
  spinifex host undo
  snapshot | diff before -
  eventually resolves s3.amazonaws.com $internet
  eventually resolves $api $internet
}
browse() { chromium --headless --no-sandbox --disable-gpu --user-data-dir="$(mktemp -d)" --dump-dom "$1" 2>&1; }

# The host has an uplink, behind which a DNS server gives one address for every name.
ip netns add lan
ip link add eth0 type veth peer name eth0 netns lan
ip -n lan address add 192.0.2.1/24 dev eth0
ip -n lan link set eth0 up
ip netns exec lan dnsmasq --conf-file=/dev/null --no-resolv --pid-file=/run/internet.pid "--address=/#/$internet"
plug() { ip address add 192.0.2.2/24 dev eth0; ip link set eth0 up; }
use_resolved() { plug; resolvectl dns eth0 192.0.2.1; }

case $(cat stage) in
resolved)
  ln -sf /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
  systemctl enable --now systemd-resolved
  use_resolved
  # A member of a cluster listens on the host's own address.
  export SPINIFEX_DNS_LISTEN=192.0.2.2:1053 SPINIFEX_AWSGW_LISTEN=192.0.2.2:9999
  start_node
  setup systemd-resolved
  resolves $api 192.0.2.2
  stop_node
  undo
  unset SPINIFEX_DNS_LISTEN SPINIFEX_AWSGW_LISTEN
  start_node
  setup systemd-resolved
  spinifex host setup # once more
  systemctl restart systemd-resolved
  resolvectl dns eth0 192.0.2.1
  works
  resolvectl default-route spinifex-dns | grep ': no$'
  browse https://$api/console/ >page
  grep '<title>Spinifex' page
  # Chromium enforces the name constraint: this certificate is from the same key.
  browse https://localhost/console/ >page
  grep -o -m1 'ERR_CERT[A-Z_]*' page
  ;;
networkmanager)
  use_resolved
  start_node
  works
  undo
  [ ! -e /sys/class/net/spinifex-dns ]
  systemctl disable --now systemd-resolved
  systemctl mask systemd-resolved
  rm -f /etc/resolv.conf /usr/sbin/resolvconf /sbin/resolvconf
  ip address flush dev eth0
  systemctl enable --now NetworkManager
  nmcli connection add type ethernet ifname eth0 con-name lan ip4 192.0.2.2/24 gw4 192.0.2.1 ipv4.dns 192.0.2.1
  eventually nmcli connection up lan
  setup networkmanager
  ;;
dnsmasq)
  eventually nmcli connection up lan
  start_node
  works
  undo
  grep -x 'nameserver 192.0.2.1' /etc/resolv.conf
  systemctl disable --now NetworkManager
  echo 'nameserver 127.0.0.1' >/etc/resolv.conf
  printf 'no-resolv\nserver=192.0.2.1\n' >/etc/dnsmasq.d/upstream.conf
  systemctl enable --now dnsmasq
  setup dnsmasq
  ;;
last)
  plug
  start_node
  works
  as_user=(setpriv --reuid nobody --regid users --clear-groups env HOME=/srv/user)
  "${as_user[@]}" spinifex env | grep -x 'export AWS_CA_BUNDLE=/run/spinifex-aws/ca.pem'
  undo
  stop_node
  # An unprivileged node starts without port 443, and the messages lead to a working setup.
  install -d -o nobody user
  start_node "${as_user[@]}"
  grep 'cannot listen on port 443.*ip_unprivileged_port_start=443' node.log
  advice=$("${as_user[@]}" spinifex host setup 2>&1 || true)
  status=0
  eval "${advice##*run sudo }" || status=$?
  [ $status = 3 ]
  stop_node
  echo 443 >/proc/sys/net/ipv4/ip_unprivileged_port_start
  start_node "${as_user[@]}"
  eventually spinifex host check
  "${as_user[@]}" spinifex env | grep -x "export AWS_ENDPOINT_URL=https://$api"
  ;;
esac
stop_node
touch passed
