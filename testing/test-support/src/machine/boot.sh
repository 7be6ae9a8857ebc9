# Runs systemd as the first process of new namespaces, until the input ends or ten minutes have passed.
# $0 is the root file system, and $1 the control group that is created for it. Prints the ID of the process.
set -e
first_process='
    set -e
    read -r id _ </proc/self/stat
    cd "$0"
    mount -t tmpfs -o mode=755 run run
    # The settings of the kernel are those of the host, so they are read-only.
    mount -t proc proc proc
    mount --bind -o ro proc/sys proc/sys
    mount -t sysfs -o ro sysfs sys
    mount -t cgroup2 cgroup2 sys/fs/cgroup
    pivot_root . opt
    umount --lazy /opt
    echo "$id"
    exec setpriv --bounding-set=-sys_time,-sys_boot,-sys_module,-sys_rawio,-syslog,-mknod,-audit_control,-audit_write \
        env -i container=test /usr/lib/systemd/systemd --unit=multi-user.target --log-target=null >&2
'
remove_group() {
    for _ in {1..300}; do
        find "$1" -depth -type d -delete 2>/dev/null && return
        sleep 0.1
    done
}
mkdir "$1"
(
    echo "$BASHPID" >"$1/cgroup.procs"
    exec setpriv --pdeathsig KILL unshare --mount --pid --cgroup --uts --ipc --fork --kill-child sh -c "$first_process" "$0"
) </dev/null &
trap 'kill -KILL $! || true; remove_group "$1"' EXIT
exec >&-
read -r -t 600 || true
