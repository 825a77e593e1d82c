#!/bin/sh
# Lets the usual disk commands work on the volumes of a system container.
#
# The host formats and mounts each volume, because its kernel must not parse a file system that a guest has crafted.
# /dev/sdf is therefore a node that cannot be opened. This script runs under the names of several commands: given a
# volume, it does the equivalent with the mounted file system; given anything else, it runs the real command.

state=/run/spinifex-disks
labels=/var/lib/spinifex/labels
self=${0##*/}

say() { echo "$self: $*" >&2; }

# real runs the system's own program of this name.
real() {
  for dir in /usr/sbin /usr/bin /sbin /bin; do
    if [ -x "$dir/$self" ]; then exec "$dir/$self" "$@"; fi
  done
  say "not installed"
  exit 127
}

# load RECORD sets the variables that describe a volume. It fails for the root disk.
load() {
  [ -f "$1" ] || return 1
  device=/dev/${1##*/} other= type= uuid= label= source= number=
  while IFS== read -r key value; do
    case $key in
      ID_FS_TYPE) type=$value ;;
      ID_FS_UUID_ENC) uuid=$value ;;
      ID_FS_LABEL_ENC) label=$value ;;
      SPINIFEX_ALIAS) other=$value ;;
      SPINIFEX_MOUNT) source=$value ;;
      SPINIFEX_NUMBER) number=$value ;;
    esac
  done <"$1"
  if [ -f "$labels/$uuid" ]; then read -r label <"$labels/$uuid"; fi
  [ -n "$source" ]
}

# find_volume SPEC loads the volume that a path, UUID=... or LABEL=... names.
find_volume() {
  spec=$(printf %s "$1" | tr -d "\"'")
  case $spec in '' | -* | LABEL=) return 1 ;; esac
  target=$(readlink -f "$spec" 2>/dev/null)
  for record in "$state"/dev/*; do
    load "$record" || continue
    case $spec in
      "$device" | "$other" | "UUID=$uuid" | "/dev/disk/by-uuid/$uuid" | "LABEL=$label" | "/dev/disk/by-label/$label")
        return 0 ;;
    esac
    [ "$target" != "$device" ] || return 0
  done
  return 1
}

# find_argument ARGUMENT... loads the first volume among a command's arguments.
find_argument() {
  for argument; do
    if find_volume "$argument"; then return 0; fi
  done
  return 1
}

# require_source keeps a plain directory of the root volume from standing in for the volume.
require_source() {
  [ -d "$source" ] && [ "$(stat -c %d "$source")" != "$(stat -c %d "$source/..")" ] && return
  say "$device is no longer visible at $source: unmount what covers it, or detach and attach the volume"
  exit 32
}

link_label() {
  if [ -n "$label" ]; then mkdir -p /dev/disk/by-label && ln -sfn "$device" "/dev/disk/by-label/$label"; fi
}

# mount_volume DIRECTORY OPTIONS mounts the loaded volume. Options of the file system itself are the host's to choose.
mount_volume() {
  flags=
  for flag in ro nosuid noexec; do
    case ,$2, in *,$flag,*) flags=$flags,$flag ;; esac
  done
  case ,$2, in *,remount,*)
    mount -i -o "remount,bind,nodev$flags" "$source" "$1"
    return ;;
  esac
  if [ ! -d "$1" ]; then
    say "$1: mount point does not exist"
    return 32
  fi
  if [ "$1" -ef "$source" ] || [ "$(stat -c %d:%i "$1")" = "$number:2" ]; then return 0; fi # mounted already
  require_source
  mount -i --bind "$source" "$1" || return
  [ -z "$flags" ] || mount -i -o "remount,bind,nodev$flags" "$source" "$1"
}

# run_mount is a helper of mount(8): SPEC DIRECTORY [-sfnv] [-o OPTIONS]
run_mount() {
  find_volume "$1" || exec mount -i -t "${self#mount.}" "$@"
  directory=$2 options= previous=
  for argument; do
    [ "$argument" != -f ] || return 0 # a dry run
    [ "$previous" != -o ] || options=$argument
    previous=$argument
  done
  mount_volume "$directory" "$options"
}

# run_umount unmounts a device wherever the guest has mounted it. The host's own mount stays.
run_umount() {
  case $* in */dev/*) ;; *) real "$@" ;; esac
  find_argument "$@" || real "$@"
  read -r numbers <"$state/sys/block/${device##*/}/dev"
  mounts=$(awk -v numbers="$numbers" -v source="$source" '$3 == numbers && $5 != source { print $5 }' \
    /proc/self/mountinfo | sort -r)
  if [ -z "$mounts" ]; then
    say "$device: not mounted"
    return 32
  fi
  printf '%s\n' "$mounts" | while read -r directory; do
    (real "$(printf %b "$directory")") || exit
  done
}

# run_mkfs never erases: scripts that cannot read the device may take a volume with data for a blank one.
run_mkfs() {
  find_argument "$@" || real "$@"
  require_source
  entries=$(ls -A "$source") || exit 1
  if [ -n "$entries" ] && [ "$entries" != lost+found ]; then
    say "$device has files and was left unchanged. To start afresh, delete the contents of $source."
    exit 1
  fi
  previous=
  for argument; do
    case $previous:$argument in
      -U:* | -m:uuid=*)
        say "a system container cannot choose the UUID of $device, which is $uuid"
        exit 1 ;;
      -L:* | --label:*) label=$argument ;;
      *:-L?*) label=${argument#-L} ;;
    esac
    previous=$argument
  done
  if [ -n "$label" ]; then
    mkdir -p $labels && printf '%s\n' "$label" >"$labels/$uuid" && link_label || exit 1
  fi
  echo "$device has an empty $type file system with the UUID $uuid. The host of this system container has created it."
}

# describe prints the loaded volume as blkid does.
describe() {
  line=
  [ "$format" != export ] || echo "DEVNAME=$device"
  for pair in "LABEL=$label" "UUID=$uuid" "TYPE=$type"; do
    key=${pair%%=*} value=${pair#*=}
    [ -n "$value" ] || continue
    case ${tags:- $key } in *" $key "*) ;; *) continue ;; esac
    case $format in
      value) printf '%s\n' "$value" ;;
      export) printf '%s\n' "$pair" ;;
      udev) printf 'ID_FS_%s\n' "$pair" ;;
      *) line="$line $key=\"$value\"" ;;
    esac
  done
  case $format in
    value | export | udev) ;;
    device) echo "$device" ;;
    *) printf '%s:%s\n' "$device" "$line" ;;
  esac
}

run_blkid() {
  format=full tags= match= paths= previous= status=2
  for argument; do
    case $previous:$argument in
      -o:* | --output:*) format=$argument ;;
      -s:* | --match-tag:*) tags="$tags $argument " ;;
      -t:* | --match-token:*) match=$(printf %s "$argument" | tr -d '"') ;;
      -U:* | --uuid:*) format=device match=UUID=$argument ;;
      -L:* | --label:*) format=device match=LABEL=$argument ;;
      -c:* | --cache-file:*) ;;
      *:-o?*) format=${argument#-o} ;;
      *:-s?*) tags="$tags ${argument#-s} " ;;
      *:-t?*) match=${argument#-t} ;;
      *:--output=*) format=${argument#*=} ;;
      *:--match-tag=*) tags="$tags ${argument#*=} " ;;
      *:-[hV] | *:--help | *:--version) real "$@" ;;
      *:-*) ;;
      *) find_volume "$argument" || real "$@"; paths="$paths $device " ;;
    esac
    previous=$argument
  done
  for record in "$state"/dev/*; do
    load "$record" || continue
    case ${paths:- $device } in *" $device "*) ;; *) continue ;; esac
    case $match in '' | "UUID=$uuid" | "LABEL=$label" | "TYPE=$type") ;; *) continue ;; esac
    describe
    status=0
  done
  return $status
}

# mount_fstab runs at boot, because in a container systemd skips the lines of /etc/fstab that name a device.
mount_fstab() {
  status=0
  for record in "$state"/dev/*; do
    if load "$record"; then link_label; fi
  done
  while read -r name directory kind options _ || [ -n "$name" ]; do
    case $name in /dev/* | UUID=* | LABEL=*) ;; *) continue ;; esac
    case $kind:$directory:,$options, in swap:* | *:/:* | *:/boot* | *,noauto,* | *,bind,*) continue ;; esac
    directory=$(printf %b "$directory")
    if find_volume "$name" && mkdir -p "$directory" && (mount_volume "$directory" "$options"); then continue; fi
    say "cannot mount $name of /etc/fstab: files written to $directory will be on the root volume"
    case ,$options, in *,nofail,*) ;; *) status=1 ;; esac
  done </etc/fstab
  return $status
}

case $self in
  mount.*) run_mount "$@" ;;
  umount) run_umount "$@" ;;
  mkfs* | mke2fs) run_mkfs "$@" ;;
  blkid) run_blkid "$@" ;;
  lsblk) real --sysroot $state "$@" ;;
  spinifex-mount-volumes) mount_fstab ;;
esac
