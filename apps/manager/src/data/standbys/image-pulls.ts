/** Brings the services' images to a standby's node. */
import { setTimeout as sleep } from 'node:timers/promises';
import { describeError, type ClusterStore } from '#libs/model';
import { imageOf, type MissingImage, type NodeReference } from '#libs/orchestrator';
import type { Clock } from '../../timing/clock.js';
import { NodeSilence, type NodeVolumes } from '../volumes/node-volumes.js';
import type { VolumeGroup } from './volume-groups.js';

interface Dependencies {
  store: Pick<ClusterStore, 'view'>;
  nodes: Pick<NodeVolumes, 'ask'>;
  steadyClock: Clock;
}

const pullMsMax = 600_000;
const answerMs = 10_000;
const turnMs = 1_000;
/** After this time, an image that is still being pulled counts as missing. */
const patienceMs = 30_000;

export const revisionsOf = ({ services }: VolumeGroup): string =>
  services.map(({ revisionId }) => revisionId).join();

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

/** Asks no registry. False if the node does not answer. */
export async function lacksImage(
  { nodes }: Dependencies,
  { services }: VolumeGroup,
  node: NodeReference,
): Promise<boolean> {
  const call = {
    node,
    method: 'POST',
    path: '/standby/has-image',
    isRoutine: true,
    signal: AbortSignal.timeout(answerMs),
  };
  for (const image of new Set(services.map(imageOf)))
    if ((await nodes.ask<boolean>({ ...call, body: { image } }).catch(() => true)) === false) return true;
  return false;
}

interface OpenPull {
  revisions: string;
  beganAtMs: number;
  missing: Map<string, string>;
  controller: AbortController;
  ended: Promise<'answered' | 'silent'>;
}

/** A slow pull outlives the job that began it, so that the standby's rounds go on. */
export class OpenPulls {
  readonly #deps: Dependencies;
  /** By standby. */
  readonly #open = new Map<string, OpenPull>();

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  has(standbyId: string): boolean {
    return this.#open.has(standbyId);
  }

  delete(standbyId: string): void {
    this.#open.get(standbyId)?.controller.abort();
    this.#open.delete(standbyId);
  }

  /** Waits a moment for the pull. Undefined if there is nothing to record yet. */
  async join(
    { standbyId, group, to }: { standbyId: string; group: VolumeGroup; to: NodeReference },
    signal: AbortSignal,
  ): Promise<{ missingImages: MissingImage[]; isSilent?: true } | undefined> {
    if (this.#open.get(standbyId)?.revisions !== revisionsOf(group)) {
      this.delete(standbyId);
      this.#open.set(standbyId, this.#begin(group, to));
    }
    const { ended, missing, beganAtMs } = this.#open.get(standbyId)!;
    const end = await Promise.race([ended, sleep(turnMs, undefined, { signal, ref: false })]);
    if (end) this.#open.delete(standbyId);
    if (end === 'silent') return { missingImages: [], isSilent: true };
    return end || this.#deps.steadyClock.nowMs() - beganAtMs > patienceMs
      ? { missingImages: listOf(missing) }
      : undefined;
  }

  #begin(group: VolumeGroup, node: NodeReference): OpenPull {
    const [missing, controller] = [new Map<string, string>(), new AbortController()];
    const ended = pullImages(this.#deps, { ...group, node, signal: controller.signal }, missing).then(
      () => 'answered' as const,
      () => 'silent' as const,
    );
    return {
      revisions: revisionsOf(group),
      beganAtMs: this.#deps.steadyClock.nowMs(),
      missing,
      controller,
      ended,
    };
  }
}
