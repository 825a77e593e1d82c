# Usage: chroot.sh ubuntu|debian BASE DIRECTORY TEST-BINARY
# Runs TestApplianceBuild in a copy of the root file system BASE. Needs a mount and a PID namespace of its own.
set -euxo pipefail
host=$1 root=$3/root
cp -a "$2" "$root"
mount --bind "$root" "$root"
mount --rbind /dev "$root/dev"
mount -t sysfs sysfs "$root/sys"
mount -t proc proc "$root/proc"
cp /etc/hosts /etc/resolv.conf "$root/etc"
cp "$4" "$root/test"
unset TMPDIR

if [ "$host" = ubuntu ]; then
  # Like Ubuntu 24.04: apt knows no source or key of Debian. It offers a keyring package, which is older than Debian 13
  # and does not add its keys to those that apt trusts.
  chroot "$root" bash -euxo pipefail <<'UBUNTU'
mkdir -p /repository/package/{DEBIAN,usr/share/keyrings}
cd /repository
cat /usr/share/keyrings/debian-archive-bookworm-*.gpg >package/usr/share/keyrings/debian-archive-keyring.gpg
printf '%s\n' 'Package: debian-archive-keyring' 'Version: 2023.4' 'Architecture: all' 'Maintainer: test' \
  'Description: keys' | tee Packages >package/DEBIAN/control
dpkg-deb --build package keyring.deb
printf 'Filename: keyring.deb\nSize: %s\nSHA256: %.64s\n' "$(stat -c %s keyring.deb)" "$(sha256sum keyring.deb)" >>Packages
dpkg --purge --force-depends debian-archive-keyring
sed -i 's/debian-archive-keyring, //' /var/lib/dpkg/status # Ubuntu's apt does not depend on it
test -z "$(find /etc/apt /usr/share/keyrings -name '*.gpg' -o -name '*.asc')"
echo 'deb [trusted=yes] file:/repository ./' >/etc/apt/sources.list
printf 'ID=ubuntu\nID_LIKE=debian\nVERSION_CODENAME=noble\n' >/usr/lib/os-release
UBUNTU
fi
chroot "$root" /test -test.v -test.run TestApplianceBuild -in-root
