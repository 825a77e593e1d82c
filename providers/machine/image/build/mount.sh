# Runs before base.sh and install.sh, in the build's own mount namespace. $1 is the lower layer.
# With "volatile" the kernel skips dpkg's thousands of fsync calls; the finished image is synced once.
set -eu
umask 022
mkdir empty root upper overlay
mount -t overlay -o "volatile,index=off,metacopy=off,redirect_dir=off,lowerdir=$1,upperdir=upper,workdir=overlay" \
	overlay root || {
	echo "E: cannot mount an overlay in $PWD: builds need root, and a file system such as ext4, XFS or Btrfs"
	exit 1
}
shift
root=$PWD/root
