/** Checks that nodes have the images which were built for a stack. */
import { ApiError, jsonLines, type ApiClient } from '#libs/api-client';
import { imageNameOf, type Plan } from '#libs/compose';
import { describeError, imageCopiesParameter, type ImageCopies } from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';
import { retryDuringOutage } from '../retry-outage.js';
import { unless } from './existing-data.js';
import type { Terminal } from './terminal.js';

const copyWaitMsMax = 60_000;
const pollMs = 250;

/** Returns each image as `NAME:TAG@DIGEST`. */
export function builtImagesIn({ services }: Plan): Set<string> {
  return new Set(
    services.flatMap(({ service, needsBuild, spec }) =>
      service.build && !needsBuild ? imageNameOf(spec) : [],
    ),
  );
}

export async function countCopies(
  api: ApiClient,
  image: string,
): Promise<ImageCopies & { isForbidden?: boolean }> {
  const query = { [imageCopiesParameter]: 1 };
  try {
    return await api.json<ImageCopies>('GET', `/distribution/${image}/json`, { query });
  } catch (error) {
    if (!(error instanceof ApiError) || error.status === 503) throw error;
    return { copies: 0, wanted: 0, isForbidden: error.status === 403 };
  }
}

/**
 * Waits until the cluster has copied the built images to enough nodes, so that a finished deployment survives the loss
 * of any node. Only warns if that takes too long.
 */
export async function awaitCopies(api: ApiClient, plan: Plan, terminal: Terminal): Promise<void> {
  const untilMs = performance.now() + copyWaitMsMax;
  for (const image of builtImagesIn(plan)) {
    const name = image.replace(/@.*/, '');
    await unless(403, restoreName(api, image, name)).catch((error: unknown) =>
      terminal.warn(`cannot fetch image ${name} to this manager: ${describeError(error)}`),
    );
    for (;;) {
      const { copies, wanted } = await retryDuringOutage(() => countCopies(api, image));
      if (copies >= wanted) break;
      if (performance.now() > untilMs) {
        terminal.warn(`image ${name} is not on ${wanted} nodes yet. The cluster keeps trying to copy it`);
        break;
      }
      await sleep(pollMs);
    }
  }
}

/**
 * Restores the image's tag. Spare copies have no tag, but `--no-build` and `docker run` look for one. Only admins may
 * pull and tag.
 */
async function restoreName(api: ApiClient, image: string, name: string): Promise<void> {
  if ((await unless(404, api.json('GET', `/images/${name}/json`))) !== undefined) return;
  const { body } = await api.open('POST', '/images/create', { query: { fromImage: image } });
  for await (const { error } of jsonLines<{ error?: string }>(body))
    if (error !== undefined) throw new ApiError(500, error);
  const colon = name.lastIndexOf(':');
  await api.json('POST', `/images/${image}/tag`, {
    query: { repo: name.slice(0, colon), tag: name.slice(colon + 1) },
  });
}
