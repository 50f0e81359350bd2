# Functions of install.sh, prerm and postrm. Each gets a copy when it is packed, because postrm outlives the package's files.

# True while the agent, a container or a local cluster runs. This needs none of Enxame's files, which may be broken or gone.
is_running() {
  if [ -d /run/systemd/system ] && systemctl is-active --quiet enxame.service; then return 0; fi
  grep -qs ' /run/enxame/' /proc/net/unix || grep -qs ':/enxame/' /proc/[0-9]*/cgroup
}

# Deletes the node's files in a directory, and names the data that stays.
empty_directory() {
  has_clusters=
  for path in "$1"/* "$1"/.[!.]*; do
    if [ -f "$path/cluster.json" ]; then
      # Another copy of Enxame, such as a clone, may have made it.
      echo "enxame: the local cluster in $path is kept, with its volumes. Delete it yourself." >&2
      has_clusters=yes
    elif [ -z "$has_clusters" ] || [ "$path" != "$1/.index" ]; then
      if [ -L "$path" ] && [ -d "$path" ]; then
        echo "enxame: $path was a link, so $(readlink -f "$path") is kept, with its data. Delete it yourself." >&2
      fi
      rm -rf "$path"
    fi
  done
}

remove_settings() {
  # A data-root may be shared with other programs, so it is only reported.
  data_root=$(grep -so '"data-root"[^,}]*' /etc/enxame/config.json || true)
  if [ -n "$data_root" ]; then
    echo "$data_root" | grep -q '"/var/lib/enxame["/]' ||
      echo "enxame: the directory that is set as $data_root is kept, with the node's volumes and keys. Delete it yourself." >&2
  elif grep -qs '"data-root"' /etc/docker/daemon.json; then
    echo "enxame: if the data-root of /etc/docker/daemon.json has a directory named enxame, that is kept, with the node's volumes and keys. Delete it yourself." >&2
  fi
  rm -rf /etc/enxame
}

purge_settings() {
  remove_settings
  if [ -n "$(ls -A /var/lib/enxame/ 2>/dev/null)" ]; then
    echo "enxame: /var/lib/enxame is kept, with the node's volumes, images and keys. To delete them, run: find /var/lib/enxame/ -xdev -mindepth 1 -delete" >&2
  fi
}

purge_data() {
  if is_running; then
    echo 'enxame: no data was deleted, because a node, a container or a local cluster still runs. Stop it or reboot, then purge again.' >&2
    exit 1
  fi
  # A link may lead to a directory that other programs share, so it is followed only if that is named after Enxame.
  data=$(readlink -m /var/lib/enxame)
  if [ -L /var/lib/enxame ] && ! echo "$data" | grep -qx '[A-Za-z0-9_./-]*/enxame[A-Za-z0-9_.-]*'; then
    echo "enxame: /var/lib/enxame is a link, so $data is kept, with the node's volumes and keys. Delete it yourself." >&2
    data=
  fi
  # Deleting through a mount could reach files that are not Enxame's, such as those of an NFS server.
  mounts=$([ -z "$data" ] || grep -so " $data/[^ ]*" /proc/self/mounts || true)
  if [ -n "$mounts" ]; then
    echo 'enxame: no data was deleted. Unmount these directories, then purge again:' $mounts >&2
    exit 1
  fi
  remove_settings
  # The directory may be a mount point.
  if [ -d "$data" ]; then empty_directory "$data"; fi
  rmdir /var/lib/enxame 2>/dev/null || true
}
