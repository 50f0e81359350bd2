/** Backup destinations: a directory on this machine, or on another machine reached through the system's ssh. */
import { replaceDurably } from '#libs/files';
import { describeError } from '#libs/model';
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, rmSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { hostOf, runRemote } from '../ssh.js';
import { readFileOf, UserError } from '../user-error.js';

export interface NewBackup {
  name: string;
  bytes: Buffer;
  keep: number;
  /** The file name prefix of this cluster's backups. Other files are not touched. */
  series: string;
}

export interface BackupPlace {
  /** The destination as a value for `--to` that works from any working directory. */
  address: string;
  /** Stores the backup atomically, then removes all but the newest `keep` backups. */
  put(backup: NewBackup): Promise<void>;
}

export function placeAt(to: string): BackupPlace {
  return /^\w+:\/\//.test(to) ? remotePlace(to) : folderPlace(resolve(to));
}

/** Reads a backup from a file, or the newest backup in a directory. `from` is a local path or an ssh:// URL. */
export async function readBackupAt(from: string): Promise<Buffer> {
  if (/^\w+:\/\//.test(from)) {
    const { host, path } = parseRemote(from);
    const names = await runRemote(host, 'if [ -d "$1" ]; then ls "$1"; fi', [path]);
    const newest = newestOf(names.toString().split('\n'), from);
    return runRemote(host, 'cat "$1"', [newest === undefined ? path : `${path}/${newest}`]);
  }
  const isFolder = statSync(from, { throwIfNoEntry: false })?.isDirectory() === true;
  const newest = newestOf(isFolder ? readdirSync(from) : [], from);
  return readFileOf(newest === undefined ? from : join(from, newest));
}

/** A backup's file name is its series followed by its time, so the names of one series sort by age. */
function newestOf(names: readonly string[], folder: string): string | undefined {
  const backups = names.filter((name) => name.endsWith('.backup')).sort();
  const series = new Set(backups.map((name) => name.slice(0, name.lastIndexOf('-'))));
  if (series.size < 2) return backups.at(-1);
  throw new UserError(`${folder} contains backups of ${series.size} clusters: specify the file to use`);
}

function folderPlace(folder: string): BackupPlace {
  return {
    address: folder,
    async put({ name, bytes, keep, series }) {
      try {
        mkdirSync(folder, { recursive: true, mode: 0o700 });
        await replaceDurably(join(folder, name), bytes);
        const ours = readdirSync(folder).filter(
          (other) => other.startsWith(series) && other.endsWith('.backup'),
        );
        for (const old of ours.sort().slice(0, -keep)) rmSync(join(folder, old));
      } catch (cause) {
        throw new UserError(`cannot store the backup in ${folder}: ${describeError(cause)}`, { cause });
      }
    },
  };
}

const putScript = `set -e
umask 077
mkdir -p "$1"
cd "$1"
trap 'rm -f ".$2.part"' EXIT
cat > ".$2.part"
[ "$(wc -c < ".$2.part")" -eq "$3" ] || { echo "the backup is incomplete" >&2; exit 1; }
if command -v sha256sum > /dev/null; then echo "$4  .$2.part" | sha256sum -c - > /dev/null; fi
sync
mv ".$2.part" "$2"
ls | grep "^$6.*[.]backup$" | sort -r | tail -n "+$(($5 + 1))" | while IFS= read -r old; do rm -f "./$old"; done`;

function remotePlace(to: string): BackupPlace {
  const { host, path } = parseRemote(to);
  return {
    address: to.replace(/\/+$/, ''),
    async put({ name, bytes, keep, series }) {
      const sum = createHash('sha256').update(bytes).digest('hex');
      await runRemote(host, putScript, [path, name, String(bytes.length), sum, String(keep), series], bytes);
    },
  };
}

/** `host` holds the arguments for ssh. As in git URLs, a path that starts with `/~/` is relative to the user's home. */
export function parseRemote(address: string): { host: string[]; path: string } {
  const url = URL.canParse(address) ? new URL(address) : undefined;
  if (url?.protocol !== 'ssh:' || url.hostname === '' || url.pathname.length < 2) {
    throw new UserError(`invalid backup destination ${address}: must be a directory or ssh://USER@HOST/PATH`);
  }
  const path = decodeURIComponent(url.pathname).replace(/\/+$/, '');
  return { host: hostOf(url), path: path.replace(/^\/~(\/|$)/, './') };
}
