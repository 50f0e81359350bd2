import { execFileSync } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';

/** Mounts a FUSE file system that nobody serves, so that every call on it waits. Returns the function that removes it. */
export function mountHungShare(directory: string): () => void {
  const device = openSync('/dev/fuse', 'r+');
  const options = 'fd=3,rootmode=40000,user_id=0,group_id=0';
  execFileSync('mount', ['-icn', '-t', 'fuse', '-o', options, 'hung', directory], {
    stdio: ['ignore', 'pipe', 'pipe', device],
  });
  return () => {
    closeSync(device);
    execFileSync('umount', ['-cl', directory]);
  };
}
