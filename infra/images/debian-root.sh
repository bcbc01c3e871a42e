#!/usr/bin/env bash
# debian-root.sh FOLDER [base|job-base] — makes the new folder FOLDER with the files of a base image, from Debian 12's packages.
# It runs on Debian 12, and takes the newest versions that apt knows: run apt-get update first.
# Neither base has a package manager or pip. Only job-base has a shell.
set -euo pipefail
root=${1:?a new folder for the files of the base image} kind=${2:-base}
system=$(. /etc/os-release 2>/dev/null && echo "$ID ${VERSION_ID:-}") || system=$(uname -s)
[ "$system" = "debian 12" ] || { echo "the base image is made from the packages of Debian 12, but this system is $system" >&2; exit 1; }

packages=(
  base-files ca-certificates media-types netbase tzdata
  libc6 libc-bin gcc-12-base libgcc-s1 libstdc++6 libgomp1  # libc-bin has the locale C.UTF-8
  python3.11-minimal libpython3.11-minimal libpython3.11-stdlib python3-distutils
  # The libraries of Python's standard modules.
  libbz2-1.0 libcrypt1 libdb5.3 libexpat1 libffi8 liblzma5 libncursesw6 libreadline8 libsqlite3-0 libssl3 libtinfo6 libuuid1 zlib1g
)
job_packages=(  # docs/reference/training-jobs.md lists them, and harness/contract/run.sh uses them
  bash dash bc bzip2 coreutils debianutils diffutils findutils grep gzip hostname mawk procps sed tar unzip xz-utils
  libacl1 libattr1 libcap2 libgcrypt20 libgmp10 libgpg-error0 liblz4-1 libpcre2-8-0 libproc2-0 libselinux1 libsystemd0 libzstd1
)
export LC_ALL=C
umask 022
mkdir "$root"
downloads=$(mktemp -d)
trap 'rm -rf "$downloads"' EXIT
[ "$EUID" != 0 ] || chown _apt "$downloads"  # for root, apt downloads as this user
cd "$root"

# Scanners read the versions from status.d, as in distroless images. /packages lists them for people.
unpack() {  # unpack PACKAGE…
  (cd "$downloads" && apt-get download -qq "$@" >&2)
  mkdir -p var/lib/dpkg/status.d
  for archive in "$downloads"/*.deb; do
    package=$(dpkg-deb --field "$archive" Package)
    dpkg-deb --extract "$archive" .
    dpkg-deb --field "$archive" > "var/lib/dpkg/status.d/$package"
    dpkg-deb --info "$archive" md5sums > "var/lib/dpkg/status.d/$package.md5sums"
    dpkg-deb --show "$archive" >> packages
    rm "$archive"
  done
}

add_job_programs() {
  unpack "${job_packages[@]}"
  # As on other systems, a program has the same name in /bin and /usr/bin.
  mv bin/* usr/bin
  rmdir bin
  ln -s usr/bin bin
  ln -s mawk usr/bin/awk
  ln -s which.debianutils usr/bin/which
  # Python's ctypes.util.find_library asks ldconfig.
  sbin/ldconfig -r . -X --ignore-aux-cache
  rm -rf var/cache/ldconfig
}

unpack "${packages[@]}"
if [ "$kind" = job-base ]; then
  add_job_programs
else
  find bin sbin usr/bin usr/sbin -mindepth 1 ! -name python3.11 -delete
fi
find usr/share/doc ! -type d ! -type l ! -name copyright -delete
find usr/share/doc -xtype l -delete
rm -rf usr/share/{binfmts,bug,info,lintian,locale,man} usr/lib/python3.11/test
rm usr/lib/python3.11/lib-dynload/nis.*  # this deprecated module would need Kerberos's libraries

# The packages' installation scripts don't run, so these files are made here.
ln -s python3.11 usr/bin/python3
ln -s python3.11 usr/bin/python
mkdir -p etc/ssl/certs
cat usr/share/ca-certificates/mozilla/*.crt > etc/ssl/certs/ca-certificates.crt
printf '%s\n' 'passwd: files' 'group: files' 'hosts: files dns' > etc/nsswitch.conf
printf '%s\n' root:x:0: nonroot:x:65532: nobody:x:65534: > etc/group
cat > etc/passwd <<'ACCOUNTS'
root:x:0:0:root:/root:/sbin/nologin
nonroot:x:65532:65532:nonroot:/home/nonroot:/sbin/nologin
nobody:x:65534:65534:nobody:/nonexistent:/sbin/nologin
ACCOUNTS
chmod 1777 tmp var/tmp
