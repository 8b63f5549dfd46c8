# Source this file to mount stand-ins for USB sticks. Each is a small ext4 image on a loop device, because
# `lacre key backup --remove` refuses a file system in memory. The caller sets $work to a private directory.
#
#   blank_medium DIR            # mounts an empty medium at DIR
#   blank_medium DIR on NAME    # does the same on a machine of machine.bash
#
# Needs root, loop devices and e2fsprogs. A medium and its loop device disappear when it is unmounted, or when its mount
# namespace ends.

blank_medium() { # blank_medium DIR [COMMAND...]: COMMAND runs its arguments in another mount namespace
  local dir=$1 image device major minor status=0
  shift
  image=$(mktemp -p "${work:?}")
  truncate -s 16M "$image"
  mkfs.ext4 -q "$image"
  device=$(losetup --find --show "$image")
  rm "$image"

  read -r major minor < <(stat -c '0x%t 0x%T' "$device")
  "$@" test -b "$device" || "$@" mknod "$device" b "$major" "$minor" || status=$? # a machine has its own /dev
  "$@" mount -t ext4 "$device" "$dir" || status=$?
  losetup --detach "$device" # the kernel waits for the unmount
  return "$status"
}
