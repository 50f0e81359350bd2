/** `X-Docker-Container-Path-Stat`: describes the file at a path, as base64-encoded JSON with Go's mode bits. */
import { rfc3339Nano } from '#libs/docker-api';
import type { Stats } from 'node:fs';
import { goMode } from '../../buildkit/file-packets.js';

export function goFileMode(stats: Stats): number {
  let mode = stats.mode & 0o777;
  if (stats.isDirectory()) mode += goMode.folder;
  if (stats.isSymbolicLink()) mode += goMode.symlink;
  if (stats.isBlockDevice()) mode += goMode.device;
  if (stats.isCharacterDevice()) mode += goMode.device + goMode.character;
  if (stats.isFIFO()) mode += goMode.fifo;
  if (stats.isSocket()) mode += goMode.socket;
  if ((stats.mode & 0o4000) !== 0) mode += goMode.setuid;
  if ((stats.mode & 0o2000) !== 0) mode += goMode.setgid;
  if ((stats.mode & 0o1000) !== 0) mode += goMode.sticky;
  return mode;
}

export function pathStatHeader(of: { name: string; stats: Stats; linkTarget: string }): string {
  const { name, stats, linkTarget } = of;
  const shown = {
    name,
    size: stats.size,
    mode: goFileMode(stats),
    mtime: rfc3339Nano(stats.mtimeMs),
    linkTarget,
  };
  return Buffer.from(JSON.stringify(shown)).toString('base64');
}
