# Paths are relative to the directory that scripts/package fills.
name: spinifex
arch: ${ARCH}
version: ${VERSION}
release: ${REVISION}
version_schema: none
section: admin
priority: optional
maintainer: The Spinifex authors
license: Apache-2.0
description: |
  AWS-compatible private cloud in one binary
  The AWS CLI, SDKs and Terraform work against it unchanged, on one machine or a cluster.
contents:
  - {src: bin/spinifex, dst: /usr/bin/spinifex}
  - {src: bin/spinifex-kine, dst: /usr/bin/spinifex-kine}
  - {src: lib/systemd/system/spinifex.service, dst: /usr/lib/systemd/system/spinifex.service}
  - {src: lib/systemd/system/spinifex-halt.service, dst: /usr/lib/systemd/system/spinifex-halt.service}
  - {src: share/doc/spinifex/spinifex.toml, dst: /etc/spinifex/spinifex.toml, type: config|noreplace, file_info: {mode: 0600}}
  - {src: share/doc/spinifex/*, dst: /usr/share/doc/spinifex/}
  - {src: share/man/man1/*, dst: /usr/share/man/man1/}
  - {src: share/bash-completion/completions/spinifex, dst: /usr/share/bash-completion/completions/spinifex}
  - {src: share/fish/vendor_completions.d/spinifex.fish, dst: /usr/share/fish/vendor_completions.d/spinifex.fish}
  - {src: share/zsh/site-functions/_spinifex, dst: /usr/share/zsh/vendor-completions/_spinifex, packager: deb}
  - {src: share/zsh/site-functions/_spinifex, dst: /usr/share/zsh/site-functions/_spinifex, packager: rpm}
  - {src: packaging/ufw-profile, dst: /etc/ufw/applications.d/spinifex, type: config|noreplace, packager: deb}
  - {src: packaging/needrestart.conf, dst: /etc/needrestart/conf.d/spinifex.conf, type: config|noreplace, packager: deb}
scripts:
  postinstall: packaging/postinstall
  preremove: packaging/preremove
  postremove: packaging/postremove
deb:
  scripts:
    templates: packaging/templates
rpm:
  buildhost: localhost # the default is the name of the machine, which is not reproducible
overrides:
  deb:
    depends: [debconf | debconf-2.0, passwd]
    recommends: [ca-certificates, cryptsetup-bin, debian-archive-keyring, e2fsprogs, iproute2, mmdebstrap, runc]
    suggests: [awscli, ceph-mgr, ceph-mon, ceph-osd, qemu-block-extra, qemu-system-common, qemu-system-x86, qemu-utils]
  rpm:
    depends: [/usr/sbin/groupadd]
    recommends: [ca-certificates, cryptsetup, e2fsprogs, runc]
