# Runs at each boot of the emulated host, and continues with the first step that has not passed.
set -Eeuo pipefail
source lib.sh

# The file "hold" requests a shell for debugging, and keeps a failed host running.
if [ -e hold ] && ! systemctl is-active --quiet shell; then
  systemd-run --unit shell -p TTYPath=/dev/ttyS1 -p StandardInput=tty -p Restart=always -p KillSignal=SIGHUP bash
fi

report_failure() {
  journalctl -u spinifex | grep -v msg=request | tail -n 60
  spinifex machines ls
  spinifex doctor
  echo "step $step failed"
  [ ! -e hold ] || sleep infinity
}
trap 'set +e; report_failure; exit 1' ERR

step=network
if [ ! -e /run/netns/outside ]; then
  neighbour outside 192.0.2
  neighbour storage 198.51.100
  ip route add default via 192.0.2.2
fi

for step in [0-9]*.sh; do
  if ! grep -qsx "$step" passed; then
    echo "step $step begins"
    PS4='+ ${SECONDS}s ' bash -euxo pipefail -c 'source lib.sh; source "$0"' "$step"
    echo "$step" >>passed
  fi
  if [ -e /run/reboot-now ]; then
    exec reboot
  fi
done
poweroff
