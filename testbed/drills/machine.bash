# Source this file to run virtual machines made of namespaces, each with a separate systemd. A machine has private
# mount, network, process, host name and control group namespaces. Its root directory contains either only the host's
# /usr or another system's files. Its writes go to memory. The caller sets $work to a private directory, and calls
# machines_gone at the end.
#
#   boot NAME [ROOT]   # starts a machine, of the system in the directory ROOT; returns when its systemd is up
#   on NAME COMMAND    # runs a command there, as root
#   lose NAME          # the power goes, and the disk with it
#
# Needs root, systemd and util-linux. It creates nothing outside $work and the control group lacre-PID-NAME, and
# machines_gone removes both.

declare -A machine_booted machine_init # by name: the process that holds the namespaces, and the systemd in it

# The root directory of the namespaces.
cat >"$work/boot" <<'BOOT'
set -euo pipefail
root=$1 name=$2 system=$3
mount --make-rprivate /
mount -t tmpfs -o mode=0755 none "$root"
mkdir "$root"/{written,work,root}
over() { mount -t overlay -o "lowerdir=$1,upperdir=$root/written,workdir=$root/work" none "$2"; }
if [ -n "$system" ]; then
  over "$system" "$root/root"
  cd "$root/root"
else
  mount -t tmpfs -o mode=0755 none "$root/root"
  cd "$root/root"
  mkdir -p usr etc/systemd/system etc/sysusers.d var/lib/dpkg/{info,updates} run tmp proc sys dev root
  touch var/lib/dpkg/status # no package is installed
  for d in bin sbin lib lib64; do ln -s usr/$d $d; done
  over /usr usr
  mount -t tmpfs -o mode=0755 none usr/local
  mkdir -p usr/local/bin
fi
mount -t proc none proc
mount -t sysfs -o ro none sys
mount -t cgroup2 none sys/fs/cgroup
mount -t tmpfs -o mode=0755 none dev
for n in null zero full random urandom tty; do touch dev/$n; mount --bind /dev/$n dev/$n; done
mkdir dev/shm dev/pts
ln -s /proc/self/fd dev/fd
ln -s pts/ptmx dev/ptmx
mount -t devpts -o newinstance,ptmxmode=0666 none dev/pts
mount -t tmpfs none run
mount -t tmpfs none tmp
touch etc/machine-id
echo "$name" >etc/hostname
ip link set lo up
mkdir old
pivot_root . old # not chroot: in one, PrivateUsers= is refused
/usr/bin/umount --lazy old
/usr/bin/rmdir old
exec /usr/bin/env -i container=lacre /usr/lib/systemd/systemd --unit=multi-user.target
BOOT
mkdir "$work/root"
. "$(dirname "${BASH_SOURCE[0]}")/soon.bash"

boot() { # boot NAME [ROOT]
  unshare --mount bash -c 'mount --make-rprivate / && mount -t cgroup2 none "$1" && mkdir -p "$1/$2" && echo $$ >"$1/$2/cgroup.procs" &&
    umount "$1" && exec unshare --mount --pid --fork --net --uts --ipc --cgroup --kill-child bash "$3" "$1" "$4" "$5"' \
    - "$work/root" "lacre-$$-$1" "$work/boot" "$1" "${2:-}" </dev/null >"$work/console-$1" 2>&1 &
  machine_booted[$1]=$!
  soon --while "${machine_booted[$1]}" booted "$1" || { cat "$work/console-$1" >&2; return 1; }
}
booted() { # booted NAME
  local init state
  init=$(pgrep -P "${machine_booted[$1]}" -x systemd) || return 1
  machine_init[$1]=$init
  state=$(on "$1" systemctl is-system-running --wait) || true
  echo "$state"
  [ "$state" = running ] || [ "$state" = degraded ]
}

on() { # on NAME COMMAND...
  local name=$1
  shift
  nsenter --target "${machine_init[$name]}" --mount --pid --net --uts --ipc --cgroup --root \
    env -C /root HOME=/root PATH=/usr/local/bin:/usr/bin:/usr/sbin:/bin:/sbin "$@"
}

lose() { # lose NAME
  kill -KILL "${machine_booted[$1]}" 2>/dev/null || true # this also kills process 1 of the namespaces, and with it all others
  wait "${machine_booted[$1]}" 2>/dev/null || true
  unset "machine_booted[$1]" "machine_init[$1]"
  unshare --mount bash -c 'mount --make-rprivate / && mount -t cgroup2 none "$1" &&
    for n in 1 2 3 4 5 6 7 8 9 10; do
      [ -d "$1/$2" ] || break
      find "$1/$2" -depth -type d -exec rmdir {} + 2>/dev/null || sleep 0.2
    done' - "$work/root" "lacre-$$-$1" || true
}

machines_gone() {
  local name
  for name in "${!machine_booted[@]}"; do lose "$name"; done
  rmdir "$work/root" 2>/dev/null || true
}
