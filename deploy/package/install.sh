#!/bin/sh
# Installs Enxame from its tarball: ./install.sh. Uninstall with --remove, or with --purge to delete its data too.
set -eu
cd "$(dirname "$0")"
[ "$(id -u)" = 0 ] || { echo "This script must run as root. Run: sudo ./install.sh $*" >&2; exit 1; }

case "${1:-}" in
  '')
    for command in nft ip conntrack mount setpriv choom ionice; do
      command -v "$command" >/dev/null || { echo "$command is not installed. Enxame needs nftables, iproute2, conntrack-tools and util-linux." >&2; exit 1; }
    done
    getent group docker >/dev/null || groupadd --system docker
    # It fits only the Node.js that it came with, and not every archive has one.
    rm -f /usr/lib/enxame/lib/node.snapshot
    # Replace files instead of overwriting them: the programs may be running.
    cp -a --remove-destination usr /
    /usr/lib/enxame/bin/docker-setup install
    if [ -d /run/systemd/system ]; then
      systemctl daemon-reload
      systemctl enable --quiet enxame.service
      systemctl restart enxame.service
      enxame installed --self-test
    else
      echo 'Enxame is installed. systemd is not running; to start the node without it, run "enxame daemon".'
    fi
    ;;
  --remove | --purge)
    if [ -x /usr/bin/enxame ]; then enxame sweep; fi
    usr/lib/enxame/bin/docker-setup remove
    if [ -d /run/systemd/system ]; then systemctl disable --quiet enxame.service || true; fi
    find usr ! -type d | while read -r file; do rm -f "/$file"; done
    rm -rf /usr/lib/enxame /usr/share/doc/enxame
    if [ "$1" = --purge ]; then
      rm -rf /etc/enxame
      # The directory may be a mount point.
      if [ -d /var/lib/enxame ]; then find /var/lib/enxame -mindepth 1 -delete; fi
      rmdir /var/lib/enxame 2>/dev/null || true
    fi
    ;;
  *)
    echo "usage: ./install.sh [--remove | --purge]" >&2
    exit 2
    ;;
esac
