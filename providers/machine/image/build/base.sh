# Bootstraps a base layer with mmdebstrap's arguments. The layer keeps apt's parsed indexes for install.sh.
#
# Documentation is excluded by a file of its own: with --dpkgopt, mmdebstrap would filter each package in Python.
# Packages expect the directories of the manual pages, and the licenses must stay with their programs.
cat >slim <<'END'
path-exclude=/usr/share/doc/*
path-include=/usr/share/doc/*/copyright
path-exclude=/usr/share/info/*
path-exclude=/usr/share/lintian/*
path-exclude=/usr/share/locale/*/*
path-exclude=/usr/share/man/*
path-include=/usr/share/man/man[1-9]
END
mmdebstrap --setup-hook='cp "$1/../slim" "$1/etc/dpkg/dpkg.cfg.d/slim"' "$@"

# mmdebstrap extracts the essential packages before dpkg can apply the exclusions.
chroot "$root" sh -ec 'cd /usr/share
find doc -type f ! -name copyright -delete
rm -rf info/* lintian/* locale/*/ man/[a-z][a-z] man/[a-z][a-z][_@.]* man/man[1-9]/*
rm -f /var/cache/apt/archives/*.deb /var/cache/apt/pkgcache.bin'
