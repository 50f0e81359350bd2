/** Real file systems of a chosen type and size, and a description of a tree that a test can compare. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, statfsSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export type FileSystem = 'ext4' | 'xfs' | 'btrfs';

export interface LoopDisk {
  directory: string;
  usedBytes(): number;
  end(): void;
}

/** XFS needs at least 300 MB. The image is sparse. */
export function makeLoopDisk(type: FileSystem, sizeMb: number): LoopDisk {
  // /tmp may be in memory.
  const parent = mkdtempSync('/var/tmp/enxame-disk-');
  const [image, directory] = [join(parent, 'image'), join(parent, 'disk')];
  mkdirSync(directory);
  writeFileSync(image, '');
  truncateSync(image, sizeMb * 2 ** 20);
  // Otherwise ext4 would write its tables in the background, during the test.
  const options =
    type === 'ext4' ? ['-m0', '-T', 'default', '-E', 'lazy_itable_init=0,lazy_journal_init=0'] : [];
  execFileSync(`mkfs.${type}`, ['-q', ...options, image], { stdio: 'pipe' });
  execFileSync('mount', ['-o', 'loop', image, directory]);
  return {
    directory,
    usedBytes() {
      const { blocks, bfree, bsize } = statfsSync(directory);
      return (blocks - bfree) * bsize;
    },
    end() {
      execFileSync('umount', ['--lazy', directory]);
      rmSync(parent, { recursive: true });
    },
  };
}

/** Every name, attribute and byte below `directory`. tar has contents, extended attributes and which names share an inode. */
export function describeTree(directory: string): string {
  const script = `find . -mindepth 1 -printf '%p %y %m %U:%G %n %T@ %l\\n' | sort; find . -type f -exec cksum {} + | sort -k3
    ls -A | xargs -rd '\\n' tar -c --sort=name --xattrs --xattrs-include='*' --pax-option=exthdr.name=x,delete=atime,delete=ctime | cksum`;
  return execFileSync('bash', ['-eo', 'pipefail', '-c', script], {
    cwd: directory,
    encoding: 'latin1',
    env: { PATH: process.env.PATH, LC_ALL: 'C' },
    stdio: 'pipe',
  });
}

/** Compiles a C program into `directory`, and returns its path. */
export function compileProgram(directory: string, source: string): string {
  const headers = ['fcntl', 'stdio', 'stdlib', 'unistd', 'sys/mman', 'sys/stat', 'sys/xattr'];
  const program = join(directory, 'program');
  execFileSync(
    'cc',
    ['-xc', '-D_GNU_SOURCE', ...headers.flatMap((name) => ['-include', `${name}.h`]), '-o', program, '-'],
    {
      input: source,
    },
  );
  return program;
}
