/** Freezes and thaws all processes of a container at once, without a signal that they could notice. */
import { EnxameError } from '#libs/model';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isOfNothing } from '../files/errno.js';
import type { CgroupLayout } from './detect.js';
import { readKernelFileAsync } from '../files/kernel-file.js';

const checkMs = 5;
const freezeMsMax = 10_000;

export interface Freezer {
  /** Undefined if this node has no freezer. */
  files: FreezerFiles | undefined;
  freeze(): Promise<void>;
  thaw(): Promise<void>;
  isFrozen(): Promise<boolean>;
}

export function freezerOf(
  layout: CgroupLayout,
  parent: string,
  id: string,
  wait: (delayMs: number) => Promise<void>,
): Freezer {
  const files = layout.version === 2 ? filesV2(layout.root, parent, id) : filesV1(layout.mounts, parent, id);
  const isFrozen = async (): Promise<boolean> =>
    files !== undefined && (await readKernelFileAsync(files.state)).includes(files.frozenLine);
  const change = async (frozen: boolean): Promise<void> => {
    if (files === undefined) {
      throw new EnxameError(
        'failed-precondition',
        'cannot pause the container: this node has no cgroup freezer',
      );
    }
    // A process that forks meanwhile can keep v1's freezer from finishing, so the request is repeated.
    for (let waitedMs = 0; waitedMs < freezeMsMax; waitedMs += checkMs) {
      try {
        await writeFile(files.control, files.words[frozen ? 0 : 1]);
      } catch (error) {
        // A container that has ended meanwhile need not be thawed.
        if (!frozen && isOfNothing(error)) return;
        throw error;
      }
      if ((await isFrozen()) === frozen) return;
      await wait(checkMs);
    }
    throw new EnxameError(
      'deadline-exceeded',
      `timed out waiting for the container to ${frozen ? 'pause' : 'unpause'}`,
    );
  };
  return { files, freeze: () => change(true), thaw: () => change(false), isFrozen };
}

export interface FreezerFiles {
  control: string;
  words: readonly [string, string];
  state: string;
  frozenLine: string;
}

function filesV1(
  mounts: Extract<CgroupLayout, { version: 1 }>['mounts'],
  parent: string,
  id: string,
): FreezerFiles | undefined {
  if (mounts.freezer === undefined) return undefined;
  const file = join(mounts.freezer, parent, id, 'freezer.state');
  return {
    control: file,
    words: ['FROZEN', 'THAWED'],
    state: file,
    frozenLine: 'FROZEN',
  };
}

function filesV2(root: string, parent: string, id: string): FreezerFiles {
  const folder = join(root, parent, id);
  return {
    control: join(folder, 'cgroup.freeze'),
    words: ['1', '0'],
    state: join(folder, 'cgroup.events'),
    frozenLine: 'frozen 1',
  };
}
