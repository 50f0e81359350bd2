/** Determines from the image's name which versions are bad, and compares that with the rollouts' records. */
import {
  isJob,
  machineRestarted,
  nanosecondsPerMillisecond,
  type ClusterView,
  type Rollout,
  type ServiceSpec,
} from '#libs/model';
import { findRollout, latestRollout, stableVersion } from '#libs/orchestrator';
import { fixedLifeMsOf } from './agents.js';

/** How long a task of this spec runs. */
function lifeMsOf({ TaskTemplate }: ServiceSpec): number {
  const image = TaskTemplate.ContainerSpec!.Image;
  return /:(?:bad|crash)/.test(image) ? 0 : (fixedLifeMsOf(image) ?? Infinity);
}

export const neverCrashes = (spec: ServiceSpec): boolean => lifeMsOf(spec) === Infinity;

/** The simulation gives updates and rollbacks the same monitor time and delay. */
export function isBad(spec: ServiceSpec, { countsDelay }: { countsDelay: boolean }): boolean {
  const { Monitor = 5e9, Delay = 0 } = spec.UpdateConfig ?? {};
  return lifeMsOf(spec) * nanosecondsPerMillisecond < Math.max(Monitor, countsDelay ? Delay : 0);
}

export class TrueOutcomes {
  /** Every rollout so far, with the spec that it began with and its outcome. */
  readonly #known = new Map<string, { spec: ServiceSpec; outcome?: Rollout['state'] }>();
  readonly #hasSucceeded = new Set<string>();

  get outcomes(): (Rollout['state'] | undefined)[] {
    return Array.from(this.#known.values(), ({ outcome }) => outcome);
  }

  /** Call after every change of the store. */
  check(view: ClusterView): void {
    for (const service of view.services.all()) {
      const latest = latestRollout(service);
      if (!this.#known.has(latest.id)) this.#known.set(latest.id, { spec: service.spec });
      const stable = stableVersion(service);
      if (stable !== undefined && isBad(stable.spec, { countsDelay: false }))
        broken('a bad version is stable', latest);
      // A failed check shows that the version which had succeeded crashes after all.
      if (latest.kind === 'check' && latest.state === 'failed' && stable === undefined)
        this.#hasSucceeded.delete(service.id);
      const isAutomatic = latest.kind === 'rollback' && latest.author === 'enxame';
      if (isAutomatic && this.#hasSucceeded.has(service.id) && stable?.revisionId !== service.revisionId)
        broken('an automatic rollback passed over the stable version', latest);
    }
    for (const [id, known] of this.#known) {
      const rollout = findRollout(view, id) ?? broken('a rollout was forgotten', id);
      if (known.outcome !== undefined && known.outcome !== rollout.state)
        broken('an outcome changed', rollout);
      if (known.outcome !== undefined || rollout.state === 'running') continue;
      known.outcome = rollout.state;
      this.#judge(rollout, known.spec);
    }
  }

  #judge(rollout: Readonly<Rollout>, spec: ServiceSpec): void {
    const { id, state, stage, reason = '', failedTask } = rollout;
    if (reason.includes('Cannot roll back')) broken('a rollback lost what it needs', rollout);
    if (state === 'succeeded') {
      if (isBad(spec, { countsDelay: stage === 'replaced' })) broken('a bad version succeeded', rollout);
      this.#hasSucceeded.add(id.split('.')[0]!);
    }
    const isByUser = / by root$|^scaling to 0|^its deployment stopped it$/.test(reason);
    // A job that may not restart fails with its machine, and one that no node takes is stopped by its deployment.
    const isByNode =
      isJob(spec) && (failedTask?.error === machineRestarted || /stopped it|cut short/.test(reason));
    // Any version fails while all nodes are drained.
    if (reason.includes('nodes not available for new tasks')) return;
    if ((state === 'failed' || state === 'rolled-back') && !isByUser && !isByNode && neverCrashes(spec))
      broken('a good version failed', rollout);
  }
}

function broken(sentence: string, what: unknown): never {
  throw new Error(`${sentence}: ${JSON.stringify(what)}`);
}
