# Builds the root file system of a machine in the directory $1, in a mount namespace of its own.
# It has the programs of the host, but none of its configuration, state, services or devices.
set -e
cd "$1"
mkdir disk
mount -t tmpfs -o mode=755 disk disk
mkdir disk/root disk/changes disk/work
mount --bind disk/root disk/root
cd disk/root
mkdir -p dev etc/default etc/systemd/system opt proc root run sys usr var/cache var/lib/dpkg var/log
mkdir -m 1777 tmp var/tmp
mount -t overlay -o lowerdir=/usr,upperdir=../changes,workdir=../work usr usr
mount --bind "$1" var/log
for name in bin sbin lib lib64; do
    if [ -L "/$name" ]; then cp -P "/$name" .; fi
done
for name in alternatives ld.so.cache; do
    if [ -e "/etc/$name" ]; then cp -a "/etc/$name" etc; fi
done
rm -rf usr/lib/systemd/system usr/lib/systemd/*-generators usr/local/lib/systemd usr/sbin/policy-rc.d
echo 'root:x:0:0::/root:/bin/sh' >etc/passwd
echo 'root:x:0:' >etc/group
echo '127.0.0.1 localhost' >etc/hosts
tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
touch var/lib/dpkg/status

mount -t tmpfs -o mode=755 dev dev
mkdir dev/pts dev/shm
for name in full null random tty urandom zero; do
    touch "dev/$name"
    mount --bind "/dev/$name" "dev/$name"
done
mount -t devpts -o newinstance devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
ln -s fd/0 dev/stdin

# A boot starts nothing but the services that were enabled. Each prints to a file in /var/log.
mkdir -p usr/lib/systemd/system/service.d
cd usr/lib/systemd/system
for name in sysinit basic multi-user network-online; do
    printf '[Unit]\nDescription=%s\n' "$name" >"$name.target"
done
printf '[Service]\nStandardOutput=append:/var/log/%%N.log\n' >service.d/log.conf
