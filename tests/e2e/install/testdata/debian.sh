# Usage: debian.sh SCRIPT
# Boots a Debian made by debootstrap, without a network, and has it run the script.
set -euxo pipefail
base=$CLONE/.tools/debootstrap
if [ ! -d "$base" ]; then
  suite=$(. /etc/os-release && echo "$VERSION_CODENAME")
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' "Codename: $suite" | sed -n 1p)
  rm -rf "$base.part"
  # Beside the init system: the session's clients and the shells.
  debootstrap --variant=minbase --include=systemd-sysv,sudo,bind9-dnsutils,zsh,fish "$suite" "$base.part" "$mirror"
  chroot "$base.part" apt-get install -y -qq --no-install-recommends awscli
  rm -r "$base.part"/var/lib/apt/lists/* "$base.part"/var/cache/apt/archives/*.deb
  mv "$base.part" "$base"
fi
rm -rf root
cp -a "$base" root
cp --parents -r ./*.doc "$1" old/dist new/{bin,dist} root/srv
cat >root/etc/systemd/system/guest.service <<UNIT
[Unit]
SuccessAction=poweroff
FailureAction=poweroff
[Service]
WorkingDirectory=/srv
ExecStart=/bin/bash $1
StandardOutput=file:/srv/log
UNIT
timeout 15m systemd-nspawn --quiet --directory root --private-network --register=no --keep-unit --console=passive \
  --boot systemd.unit=guest.service || true
cat root/srv/log
test -e root/srv/passed
