#!/bin/sh
# Installs Enxame from its tarball: ./install.sh. Uninstall with --remove, or with --purge to delete its data too.
# --repair restores root's ownership of the system directories that Enxame installs into.
set -eu
umask 022
cd "$(dirname "$0")"
[ "$(id -u)" = 0 ] || { echo "This script must run as root. Run: sudo ./install.sh $*" >&2; exit 1; }
own_directories='/usr/lib/enxame /usr/share/doc/enxame'

# Prints the archive's entries that match the arguments of find, as the paths at which they are installed.
# No name in the archive contains a space or a wildcard.
entries() {
  find . \( -path ./usr -o -path './usr/*' -o -path './etc/*' \) "$@" | cut -c2-
}

# Gives files the SELinux labels of the machine's policy.
relabel() {
  if command -v restorecon >/dev/null; then restorecon -iF "$@"; fi
}

# The unpacked files have the owner, umask and SELinux label of whoever unpacked them, so none of these is copied.
install_files() {
  for directory in $(entries -type d); do
    if [ ! -d "$directory" ]; then mkdir "$directory"; relabel "$directory"; fi
  done
  # Files are replaced by renaming, because the programs may be running.
  for file in $(entries -type f -perm -u+x); do install -m 755 ".$file" "$file.new"; mv -f "$file.new" "$file"; done
  for file in $(entries -type f ! -perm -u+x); do install -m 644 ".$file" "$file.new"; mv -f "$file.new" "$file"; done
  for link in $(entries -type l); do ln -sfn "$(readlink ".$link")" "$link"; done
  repair_own_files
}

repair_own_files() {
  for path in $own_directories $(entries ! -type d ! -path './usr/lib/enxame/*'); do
    [ -e "$path" ] || [ -L "$path" ] || continue
    chown -hR 0:0 "$path"
    [ -L "$path" ] || chmod -R go-w,a+rX "$path"
    relabel -R "$path"
  done
}

# The system's directories that Enxame installs into, except those in /etc.
shared_directories() {
  for directory in $(entries -type d ! -path './etc/*' ! -path '*/enxame' ! -path '*/enxame/*'); do
    if [ -d "$directory" ]; then echo "$directory"; fi
  done
}

damaged_directories() {
  for directory in $(shared_directories); do
    find -H "$directory" -maxdepth 0 \( ! -uid 0 -o ! -gid 0 -o ! -perm -555 \)
  done
}

is_selinux_enforcing() {
  [ "$(cat /sys/fs/selinux/enforce 2>/dev/null)" = 1 ]
}

# A policy can confine the programs that the node runs, such as nft, or forbid the executable memory that Node.js needs.
explain_failure() {
  if is_selinux_enforcing; then
    echo 'SELinux is enforcing, which is the likely cause. To see what it denied, run: journalctl -b -g "avc: +denied"' >&2
    echo 'To let it only log, run "setenforce 0" and set SELINUX=permissive in /etc/selinux/config. Then run this script again.' >&2
  fi
}

# Says what to change on this machine. "enxame up" cannot do it, because it needs apt.
advise() {
  command -v wg >/dev/null ||
    echo 'Warning: wg is not installed, so traffic to other nodes cannot be encrypted. Install wireguard-tools.' >&2
  if is_selinux_enforcing; then
    echo 'Warning: SELinux is enforcing, but does not confine containers: Enxame gives them no labels of their own.' >&2
  fi
  if command -v firewall-cmd >/dev/null && firewall-cmd -q --state 2>/dev/null; then
    echo 'firewalld is running. To open the ports of the cluster and the gateway, run:'
    echo '  firewall-cmd --permanent --add-port={2377,2378,80,443}/tcp --add-port={2378,4789}/udp && firewall-cmd --reload'
  fi
}

. ./removal.sh

case "${1:-}" in
  '')
    for command in nft ip conntrack mount setpriv choom ionice; do
      command -v "$command" >/dev/null || { echo "$command is not installed. Enxame needs nftables, iproute2, conntrack-tools and util-linux." >&2; exit 1; }
    done
    getent group docker >/dev/null || groupadd --system docker
    # The previous release's Node.js had its libraries here.
    rm -rf /usr/lib/enxame/lib
    install_files
    /usr/lib/enxame/bin/docker-setup install
    damaged=$(damaged_directories)
    if [ -n "$damaged" ]; then
      echo 'Warning: these directories do not belong to root, or other users cannot read them:' $damaged >&2
      echo 'To fix it, run: sudo ./install.sh --repair' >&2
    fi
    advise
    if [ -d /run/systemd/system ]; then
      systemctl daemon-reload
      systemctl enable --quiet enxame.service
      systemctl restart enxame.service
      enxame installed --self-test || { explain_failure; exit 1; }
    else
      echo 'Enxame is installed. systemd is not running; to start the node without it, run "enxame daemon".'
    fi
    ;;
  --repair)
    for directory in $(damaged_directories); do
      chown 0:0 "$directory"
      chmod 755 "$directory"
      echo "Repaired $directory"
    done
    relabel $(shared_directories)
    repair_own_files
    echo 'The directories that Enxame installs into belong to root, and every user can read them.'
    ;;
  --remove | --purge)
    if [ -x /usr/bin/enxame ]; then enxame sweep; fi
    usr/lib/enxame/bin/docker-setup remove
    if [ -d /run/systemd/system ]; then
      systemctl disable --quiet enxame.service || true
      systemctl stop enxame-shutdown.service || true
    fi
    rm -f $(entries ! -type d)
    rm -rf $own_directories
    if [ "$1" = --purge ]; then purge_data; fi
    ;;
  *)
    echo "usage: ./install.sh [--remove | --purge | --repair]" >&2
    exit 2
    ;;
esac
