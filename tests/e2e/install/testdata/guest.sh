# The life of the package on a machine: install, use, try an upgrade, return, upgrade, remove, purge.
set -euxo pipefail
trap 'journalctl -u spinifex -n 30' ERR
export DEBIAN_FRONTEND=noninteractive USER=ann
useradd -m ann
useradd -m bob
# as SHELL COMMANDS
as() { runuser -u ann -- "$1" -c 'eval "$(spinifex env)"; '"$2"; }
kept() { as "$1" 'aws s3 cp s3://first-bucket/hello.txt -' | grep 'hello, cloud'; }
session() { as bash 'set -e; . ./session.doc' | grep 'A.192\.0\.2\.1'; }
switch_to() {
  apt-get install -y --allow-downgrades "./$1"/dist/*.deb
  cmp "/proc/$(systemctl show -P MainPID spinifex)/exe" /usr/bin/spinifex
}
# Every default that the file shows must be a setting.
uncomment_settings() { sed -i 's/^#\([a-z]\)/\1/' /etc/spinifex/spinifex.toml; }

(cd old && . ../debian.doc)
session
uncomment_settings

dpkg-deb -x new/dist/*.deb unpacked
unpacked/usr/bin/spinifex upgrade hold
switch_to new
as bash 'echo "from the trial" | aws s3 cp - s3://first-bucket/trial.txt'
switch_to old
as bash 'aws s3 cp s3://first-bucket/trial.txt -' | grep 'from the trial'
switch_to new
spinifex upgrade finalize

{ runuser -u bob -- spinifex env 2>&1 || true; } | grep 'usermod'
ls /usr/share/man/man1/spinifex-up.1.gz
fish -c 'complete -C "spinifex clu"' | grep cluster
grep '^region' /etc/spinifex/spinifex.toml
kept zsh
kept fish

apt-get remove -y spinifex
test "$(systemctl show -P MainPID spinifex)" = 0
apt-get purge -y spinifex # nobody answers
(cd new && . ../tarball.doc)
kept bash
systemctl disable --now spinifex
rm -r /usr/local/bin/spinifex /usr/local/lib/systemd /etc/spinifex

apt-get install -y ./new/dist/*.deb
echo yes | DEBIAN_FRONTEND=teletype script -qec 'dpkg --purge spinifex' /dev/null | grep 'Delete all data'
test ! -e /var/lib/spinifex

(cd new && . ../debian.doc) # as on a machine that never had it
uncomment_settings
systemctl restart spinifex
session
spinifex version | grep -F "spinifex $(<version.doc) "
spinifex selftest --timeout 3m
touch passed
