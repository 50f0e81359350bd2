/** A small image that contains only busybox. Every engine is measured with this same image. */
import { copyFileSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../harness/cluster.js';
import type { DockerdPeer } from './dockerd.js';

export const benchImage = 'bench/busybox:1';
export const idleCommand = ['/bin/busybox', 'sleep', '100000'];

/** Creates a busybox root file system, for a runtime that takes a directory instead of an image. */
export function makeRootfs(folder: string): string {
  const rootfs = join(folder, 'rootfs');
  mkdirSync(join(rootfs, 'bin'), { recursive: true });
  copyFileSync('/bin/busybox', join(rootfs, 'bin/busybox'));
  return rootfs;
}

/**
 * Imports the root file system into dockerd and saves the image as an archive for Enxame to load, so that both use the
 * same image. Returns the archive's path.
 */
export async function importAndSave(dockerd: DockerdPeer, rootfs: string, folder: string): Promise<string> {
  const layer = join(folder, 'rootfs.tar');
  const archive = join(folder, 'image.tar');
  for (const [program, args] of [['tar', ['-C', rootfs, '-cf', layer, '.']]] as const) {
    const result = await run(program, args);
    if (result.code !== 0) throw new Error(result.stderr);
  }
  for (const args of [
    ['import', layer, benchImage],
    ['save', '-o', archive, benchImage],
  ]) {
    const result = await dockerd.docker(args);
    if (result.code !== 0) throw new Error(`docker ${args[0]}: ${result.stderr}`);
  }
  return archive;
}
