# Sourced. A machine's part of every cgroup hierarchy that the kernel has, v1 or v2, wherever and whether the host has
# them mounted: they are mounted once more in a mount namespace that ends with the script.

# The v1 hierarchies by their mount options, then `cgroup2`.
hierarchies() {
  cut -d: -f2 /proc/self/cgroup | sed 's/^$/cgroup2/' | sort
  # systemd keeps its tree in a hierarchy of its own where controllers are in v1.
  if grep -q ':[a-z]' /proc/self/cgroup && ! grep -q 'name=systemd' /proc/self/cgroup; then echo name=systemd; fi
}

# mount_hierarchy OPTIONS FOLDER
mount_hierarchy() {
  mkdir -p "$2"
  case $1 in
    cgroup2) mount -t cgroup2 cgroup2 "$2" ;;
    name=*) mount -t cgroup -o "none,$1" cgroup "$2" ;;
    *) mount -t cgroup -o "$1" cgroup "$2" ;;
  esac
}

# mount_hierarchies FOLDER: each below it, under the name that systemd looks for.
mount_hierarchies() {
  if [ "$(hierarchies)" = cgroup2 ]; then mount_hierarchy cgroup2 "$1"; return; fi
  mount -t tmpfs -o mode=755 tmpfs "$1"
  for hierarchy in $(hierarchies); do
    case $hierarchy in
      cgroup2) name=unified ;;
      *) name=${hierarchy#name=} ;;
    esac
    mount_hierarchy "$hierarchy" "$1/$name"
    for controller in $(echo "$name" | tr , ' '); do
      [ "$controller" = "$name" ] || ln -s "$name" "$1/$controller"
    done
  done
}

# folders_of FOLDER NAME: the machine's cgroup in each.
folders_of() {
  if [ -e "$1/cgroup.procs" ]; then echo "$1/$2"; else for each in "$1"/*/; do echo "$each$2"; done; fi
}

# enter_cgroups NAME: this process goes there, and what it starts is born there.
enter_cgroups() {
  mount_hierarchies /mnt
  for folder in $(folders_of /mnt "$1"); do
    mkdir -p "$folder"
    parent=${folder%/*}
    if [ -e "$parent/cpuset.cpus" ] && [ ! -e "$parent/cgroup.subtree_control" ]; then
      cat "$parent/cpuset.cpus" >"$folder/cpuset.cpus"
      cat "$parent/cpuset.mems" >"$folder/cpuset.mems"
      echo 1 >"$folder/cgroup.clone_children"
    elif [ -e "$parent/cgroup.controllers" ]; then
      for controller in $(cat "$parent/cgroup.controllers"); do
        echo "+$controller" >"$parent/cgroup.subtree_control" || true
      done
    fi
    # Linux shares processors by cgroup and by session. A whole machine would get as little as one daemon of another test.
    [ ! -e "$folder/cpu.shares" ] || echo 4096 >"$folder/cpu.shares"
    [ ! -e "$folder/cpu.weight" ] || echo 400 >"$folder/cpu.weight"
    echo $$ >"$folder/cgroup.procs"
  done
  umount -R /mnt
}

# remove_cgroups NAME: fails while a process that was killed is still on its way out.
remove_cgroups() {
  mount_hierarchies /mnt
  # On cgroup v1, a paused container does not die until it is thawed.
  for folder in $(folders_of /mnt "$1"); do
    [ ! -e "$folder" ] || find "$folder" -name freezer.state -exec sh -c 'echo THAWED >"$1"' sh {} \;
  done
  for folder in $(folders_of /mnt "$1"); do
    [ ! -e "$folder" ] || find "$folder" -depth -type d -exec rmdir {} +
  done
}
