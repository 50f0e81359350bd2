/** Brings the services' images to a standby's node. */
import { describeError, type ClusterStore } from '#libs/model';
import {
  canonical,
  imageFaultsOf,
  imageOf,
  standbys,
  type MissingImage,
  type NodeReference,
  type Standby,
} from '#libs/orchestrator';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import type { Clock } from '../../timing/clock.js';
import { NodeSilence, type NodeVolumes } from '../volumes/node-volumes.js';
import type { Job } from './plan-standbys.js';
import type { Round } from './rounds.js';
import type { VolumeGroup } from './volume-groups.js';

interface Dependencies {
  store: ClusterStore;
  nodes: Pick<NodeVolumes, 'ask' | 'facts'>;
  steadyClock: Clock;
}

const pullMsMax = 600_000;
const answerMs = 10_000;
const lookEveryMs = 30_000;
const retryMs = { silent: 10_000, missing: 60_000, pulled: 3_600_000 };
/** After this time, an image that is still being pulled counts as missing. */
const patienceMs = 30_000;

const listOf = (missing: ReadonlyMap<string, string>): MissingImage[] =>
  Array.from(missing, ([image, error]) => ({ image, error: error.replaceAll('\n', ' ') }));

/** Returns the images that the node lacks, or throws if it is silent. Meanwhile, `missing` has a reason for each one. */
export async function pullImages(
  { store, nodes }: Omit<Dependencies, 'steadyClock'>,
  {
    services,
    node,
    signal: cancelled,
  }: Pick<VolumeGroup, 'services'> & { node: NodeReference; signal: AbortSignal },
  missing = new Map<string, string>(),
): Promise<MissingImage[]> {
  const signal = AbortSignal.any([cancelled, AbortSignal.timeout(pullMsMax)]);
  for (const service of services) {
    const image = imageOf(service);
    const body = { image, auth: store.view().revisions.get(service.revisionId)?.registryAuth };
    missing.set(image, 'it is still being pulled');
    await nodes.ask({ node, method: 'POST', path: '/standby/image', body, signal }).then(
      () => missing.delete(image),
      (error: unknown) => {
        if (error instanceof NodeSilence && !signal.aborted) throw error;
        missing.set(image, describeError(error));
      },
    );
    cancelled.throwIfAborted();
  }
  return listOf(missing);
}

/** What the leader knows of the images on one standby's node. Times are on the monotonic clock. */
interface Pulls {
  revisions: string;
  controller: AbortController;
  /** When to pull again, and when to ask the node whether it still has the images. */
  pullAtMs: number;
  lookAtMs: number;
  running?: { beganAtMs: number; missing: Map<string, string> } | undefined;
}

/** Works beside the standbys' jobs, so that a slow registry holds up no round. */
export class StandbyImages {
  readonly #deps: Dependencies;
  /** By standby. */
  readonly #pulls = new Map<string, Pulls>();

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Call it with all planned jobs. A new version is pulled at once, because the home may be the only node that has it. Never rejects. */
  async keep(jobs: readonly Job[]): Promise<void> {
    const rows = standbys.rows(this.#deps.store.view());
    for (const [id, { controller }] of this.#pulls)
      if (!rows.get(id) && this.#pulls.delete(id)) controller.abort();
    await Promise.allSettled(
      jobs.map((job) => job.kind === 'round' && rows.get(job.standbyId)?.copy && this.#keep(job)),
    );
  }

  async #keep(job: Round): Promise<void> {
    const { store, nodes, steadyClock } = this.#deps;
    const [{ standbyId, group, to: node }, nowMs] = [job, steadyClock.nowMs()];
    const revisions = group.services.map(({ revisionId }) => revisionId).join();
    if (this.#pulls.get(standbyId)?.revisions !== revisions) {
      this.#pulls.get(standbyId)?.controller.abort();
      this.#pulls.set(standbyId, { revisions, controller: new AbortController(), pullAtMs: 0, lookAtMs: 0 });
    }
    const pulls = this.#pulls.get(standbyId)!;
    const { signal } = pulls.controller;
    const record = async (missingImages: MissingImage[]): Promise<void> => {
      const row = (): Readonly<Standby> => standbys.rows(store.view()).get(standbyId)!;
      if (canonical(missingImages) === canonical(imageFaultsOf(row()))) return;
      // A node that does not answer has said nothing about its images.
      if (missingImages.length > 0) await nodes.facts(node, standbyId, signal);
      await proposeInSequence(store, () => [standbys.patch(row(), { missingImages, imageError: undefined })]);
    };
    if (pulls.running)
      return nowMs - pulls.running.beganAtMs > patienceMs ? record(listOf(pulls.running.missing)) : undefined;
    if (nowMs < pulls.pullAtMs) {
      if (nowMs < pulls.lookAtMs) return;
      pulls.lookAtMs = nowMs + lookEveryMs;
      if (await this.#lacksImage(job)) pulls.pullAtMs = 0;
      return;
    }
    pulls.running = { beganAtMs: nowMs, missing: new Map() };
    let waitMs = retryMs.silent;
    try {
      const missing = await pullImages(this.#deps, { ...group, node, signal }, pulls.running.missing);
      await record(missing);
      waitMs = missing.length > 0 ? retryMs.missing : retryMs.pulled;
    } finally {
      const endMs = steadyClock.nowMs();
      Object.assign(pulls, {
        running: undefined,
        pullAtMs: endMs + waitMs,
        lookAtMs: endMs + (waitMs === retryMs.pulled ? lookEveryMs : waitMs),
      });
    }
  }

  /** Asks no registry. The node may have cleaned up an image that no container uses. */
  async #lacksImage({ group, to: node }: Round): Promise<boolean> {
    const call = {
      node,
      method: 'POST',
      path: '/standby/has-image',
      isRoutine: true,
      signal: AbortSignal.timeout(answerMs),
    };
    for (const image of new Set(group.services.map(imageOf)))
      if (!(await this.#deps.nodes.ask<boolean>({ ...call, body: { image } }))) return true;
    return false;
  }
}
