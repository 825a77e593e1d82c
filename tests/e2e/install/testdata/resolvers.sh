# Boots a Debian with three resolvers, without a network, once for each stage of resolvers-guest.sh.
# It needs a mount namespace of its own.
set -euxo pipefail
base=$CLONE/.tools/debootstrap-resolvers
if [ ! -d "$base" ]; then
  suite=$(. /etc/os-release && echo "$VERSION_CODENAME")
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' "Codename: $suite" | sed -n 1p)
  rm -rf "$base.part"
  debootstrap --variant=minbase "$suite" "$base.part" "$mirror"
  printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$base.part/usr/sbin/policy-rc.d" # start nothing on this host
  chroot "$base.part" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
    systemd-sysv dbus iproute2 ca-certificates curl systemd-resolved network-manager dnsmasq chromium
  chroot "$base.part" systemctl disable systemd-resolved NetworkManager dnsmasq
  rm -r "$base.part"/var/lib/apt/lists/* "$base.part"/var/cache/apt/archives/*.deb
  mv "$base.part" "$base"
fi
mkdir root layers
mount -t tmpfs tmpfs layers
mkdir layers/upper layers/work
mount -t overlay overlay -o "lowerdir=$base,upperdir=$PWD/layers/upper,workdir=$PWD/layers/work" root
cp spinifex root/usr/bin
cp resolvers-guest.sh root/srv
cat >root/etc/systemd/system/guest.service <<UNIT
[Unit]
Wants=multi-user.target
After=multi-user.target
SuccessAction=poweroff
FailureAction=poweroff
[Service]
WorkingDirectory=/srv
ExecStart=/bin/bash resolvers-guest.sh
StandardOutput=file:/srv/log
UNIT
for stage in resolved networkmanager dnsmasq last; do
  echo $stage >root/srv/stage
  rm -f root/srv/log root/srv/passed
  timeout 5m systemd-nspawn --quiet --directory root --private-network --register=no --keep-unit --console=passive \
    --resolv-conf=off --boot systemd.unit=guest.service || true
  cat root/srv/log
  test -e root/srv/passed
done
