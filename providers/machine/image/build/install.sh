# Installs packages on a base layer. As in mmdebstrap, the host's apt downloads them and the image's dpkg installs them.
# $1 is the script that removes a machine's identity, $2 a directory of files to add; the packages follow.
clean=$1 files=$2
shift 2
mount -t proc -o ro proc "$root/proc"
mount -t sysfs -o ro sysfs "$root/sys"
mount -t tmpfs shm "$root/dev/shm"
printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d" # packages start no services
chmod 755 "$root/usr/sbin/policy-rc.d"

architecture=$(chroot "$root" dpkg --print-architecture)
cat >apt.conf <<END
Dir "$root";
Dir::State::Status "$root/var/lib/dpkg/status";
Dir::Etc::Parts "$PWD/empty";
Dir::Cache::pkgcache "";
Dir::Bin::dpkg "env";
APT::Architecture "$architecture";
APT::Architectures "$architecture";
APT::Install-Recommends "false";
APT::Sandbox::User "root";
Acquire::Languages "none";
Acquire::Retries "3";
pkgCacheGen::ForceEssential ",";
DPkg::Chroot-Directory "$root";
DPkg::Options { "--unset=TMPDIR"; "--unset=APT_CONFIG"; "dpkg"; };
DPkg::Use-Pty "false";
END
export APT_CONFIG="$PWD/apt.conf" DEBIAN_FRONTEND=noninteractive DEBCONF_NONINTERACTIVE_SEEN=true
if ! apt-get --yes install "$@"; then
	# The mirror may have replaced a package since the base layer fetched its indexes.
	apt-get update --error-on=any
	apt-get --yes install "$@"
fi

umount "$root/dev/shm" "$root/sys" "$root/proc"
sh -c "$clean" clean "$root"
cp -R --remove-destination "$files/." "$root"
chroot "$root" sh -ec 'find /dev -type c -delete
find /run /tmp -mindepth 1 -maxdepth 1 ! -path /run/lock -exec rm -rf {} +
rm -rf /var/lib/apt/lists/* /var/cache/apt/* /var/log/apt/* /var/log/dpkg.log /var/log/alternatives.log
rm -f /usr/sbin/policy-rc.d /etc/dpkg/dpkg.cfg.d/slim /etc/apt/sources.list.d/[0-9][0-9][0-9][0-9]main.list'
