/**
 * An in-memory root file system for a virtual machine: busybox, Node.js with its shared libraries, a few kernel
 * modules, and anything else that a test needs. It is packed with busybox's cpio and not compressed, because an
 * emulated processor would take longer to decompress it than to read it.
 */
import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  openSync,
  closeSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';

export interface InitramfsContent {
  /** The directory in which the tree is assembled. The caller creates and removes it. */
  folder: string;
  /** Programs on the host. Each is copied to the same path, with its shared libraries. */
  programs: readonly string[];
  /** Kernel modules, in the order they are loaded. */
  modules: readonly string[];
  /** Files and directories on the host, with their paths in the guest. */
  files: readonly { from: string; to: string }[];
  /** The shell script that init runs. The machine powers off when the script exits. */
  script: string;
}

const busybox = '/bin/busybox';

/** Returns the path of the archive. */
export function packInitramfs(content: InitramfsContent): string {
  const tree = join(content.folder, 'tree');
  for (const name of ['bin', 'dev', 'proc', 'sys', 'tmp', 'run', 'modules', 'usr/bin', 'usr/sbin', 'etc']) {
    mkdirSync(join(tree, name), { recursive: true });
  }
  copyInto(tree, busybox, busybox);
  for (const applet of execFileSync(busybox, ['--list'], { encoding: 'utf8' }).trim().split('\n')) {
    if (applet !== 'busybox') symlinkSync('busybox', join(tree, 'bin', applet));
  }
  const programs = content.programs.map((program) => realpathSync(program));
  for (const file of new Set([...programs, ...programs.flatMap(sharedLibraries)])) copyInto(tree, file, file);
  for (const module of content.modules) copyInto(tree, module, join('/modules', basename(module)));
  for (const { from, to } of content.files) copyInto(tree, from, to);
  writeFileSync(join(tree, 'init'), initScript(content.modules.map((module) => basename(module))));
  writeFileSync(join(tree, 'main'), content.script);
  for (const script of ['init', 'main']) chmodSync(join(tree, script), 0o755);
  return pack(tree, join(content.folder, 'initramfs.cpio'));
}

function copyInto(tree: string, from: string, to: string): void {
  const target = join(tree, to);
  if (existsSync(target)) return;
  mkdirSync(dirname(target), { recursive: true });
  cpSync(from, target, { recursive: true, dereference: true });
}

/** What the dynamic linker would load, the linker itself included. A static program has none. */
function sharedLibraries(program: string): string[] {
  let listing: string;
  try {
    listing = execFileSync('ldd', [program], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
  } catch {
    return [];
  }
  return [...listing.matchAll(/(?:=> )?(\/\S+) \(0x/g)].map((match) => match[1]!);
}

/**
 * Every container calls pivot_root, which fails on the root of an initramfs. So init first bind-mounts the same files,
 * and makes that mount the root.
 */
function initScript(modules: readonly string[]): string {
  return `#!/bin/busybox sh
export PATH=/usr/sbin:/usr/bin:/bin
mount -t devtmpfs devtmpfs /dev
mkdir -p /root-of-all && mount --bind / /root-of-all && cd /root-of-all && mount --move . /
exec chroot . /bin/sh -c '
mount -t devtmpfs devtmpfs /dev
mkdir -p /dev/pts && mount -t devpts devpts /dev/pts
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tmpfs tmpfs /tmp
mount -t tmpfs tmpfs /run
${modules.map((module) => `insmod /modules/${module}`).join('\n')}
ip link set lo up
cd / && /main
sync
poweroff -f'
`;
}

function pack(tree: string, file: string): string {
  const output = openSync(file, 'w');
  try {
    const names = execFileSync('find', ['.'], { cwd: tree });
    execFileSync(busybox, ['cpio', '-o', '-H', 'newc'], {
      cwd: tree,
      input: names,
      stdio: ['pipe', output, 'ignore'],
    });
  } finally {
    closeSync(output);
  }
  return file;
}

/** An npm package and all it depends on, as files of `node_modules`. */
export function npmPackageFiles(root: string, names: readonly string[]): { from: string; to: string }[] {
  const found = new Set<string>();
  // As in Node.js, the nearest `node_modules` that has the package wins.
  const visit = (name: string, parent: string): void => {
    const path = join(parent, 'node_modules', name);
    if (parent !== '.' && !existsSync(join(root, path))) return visit(name, dirname(parent));
    if (found.has(path)) return;
    found.add(path);
    const { dependencies = {} } = JSON.parse(readFileSync(join(root, path, 'package.json'), 'utf8')) as {
      dependencies?: Record<string, string>;
    };
    for (const dependency of Object.keys(dependencies)) visit(dependency, path);
  };
  for (const name of names) visit(name, '.');
  return [...found].map((path) => ({ from: join(root, path), to: join('/enxame', path) }));
}
