# Usage: prepare-host.sh ROOT MIRROR-NAME DNS-SERVER
# Creates the root file system of an empty Debian whose user ann has a clone, after "make package", and Terraform.
set -euo pipefail
umask 022
root=$1 mirror=$2 dns=$3
cp -a .tools/host-empty "$root"
write() { install -D -m 644 /dev/stdin "$root/$1"; }

rm -f "$root"/etc/{resolv.conf,apt/sources.list.d/*}
write etc/hostname <<<debian
write etc/hosts <<<'127.0.0.1 localhost debian'
write etc/resolv.conf <<<"nameserver $dns"
write etc/apt/sources.list <<SOURCES
deb http://$mirror/debian bookworm main
deb http://$mirror/debian-security bookworm-security main
SOURCES
write etc/containers/registries.conf.d/mirror.conf <<REGISTRY
[[registry]]
prefix = "docker.io"
location = "$mirror:80"
insecure = true
REGISTRY
# These would act on the real host's kernel.
for unit in systemd-{sysctl,binfmt,modules-load}.service binfmt-support.service proc-sys-fs-binfmt_misc.automount \
  sys-kernel-{config,debug,tracing}.mount; do
  ln -s /dev/null "$root/etc/systemd/system/$unit"
done

chroot "$root" useradd --create-home --shell /bin/bash ann
write etc/sudoers.d/ann <<<'ann ALL=(ALL) NOPASSWD: ALL'
mkdir "$root/home/ann/spinifex"
{
  git ls-files --cached --others --exclude-standard examples
  ls bin/spinifex dist/*.deb
} | tar -cT - | tar -xC "$root/home/ann/spinifex"

install .tools/bin/terraform "$root/usr/local/bin"
version=$(grep -oP 'provider_version=\K[0-9.]+' scripts/tool-install)
for registry in registry.terraform.io registry.opentofu.org; do
  directory=$root/srv/providers/$registry/hashicorp/aws/$version/linux_$(dpkg --print-architecture)
  mkdir -p "$directory"
  ln -s /srv/terraform-provider-aws "$directory"
done
write home/ann/.terraformrc <<TERRAFORM
disable_checkpoint = true
provider_installation {
  filesystem_mirror { path = "/srv/providers" }
}
TERRAFORM
chroot "$root" chown -R ann: /home/ann
