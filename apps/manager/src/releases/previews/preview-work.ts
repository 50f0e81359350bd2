/**
 * One leader's attempt to give a preview its data, or to remove it. Each begins by clearing the preview, so a new leader
 * simply starts again.
 */
import { inTimeSlices } from '#libs/concurrency';
import { describeError, stackLabel, type Change, type ClusterStore, type IdSource } from '#libs/model';
import { distinctNodes, referenceTo } from '#libs/orchestrator';
import { setTimeout as sleep } from 'node:timers/promises';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { rootAccess } from '../../api/routing/index.js';
import { sourceNodeOf } from '../../data/volume-backups/backup-sources.js';
import { firstLocation } from '../../data/volumes/move-rules.js';
import type { NodeVolumes } from '../../data/volumes/node-volumes.js';
import type { VolumeLocks } from '../../data/volumes/volume-locks.js';
import { userOf } from '../../objects/networks/network-users.js';
import type { WriteContext } from '../../objects/services/service-changes.js';
import type { Clock } from '../../timing/clock.js';
import { historyOf, isOpen } from '../deployments/deployment-table.js';
import { planSubmission } from '../deployments/plan-submission.js';
import { maxPauseMsOf, usableNode } from '../deployments/snapshot-rules.js';
import { Transaction } from '../deployments/transaction.js';
import { copiesOf, releaseRequest, scrubRequest, type VolumeCopy } from './preview-data.js';
import {
  isStopping,
  mustAwait,
  planObjectsRemoved,
  planServicesRemoved,
  planVolumesForgotten,
} from './preview-removal.js';
import { owns, previews, scrubNameOf, type Preview } from './preview-tables.js';

const pollMs = 100;
const retryMs = 3_000;

export interface WorkParts {
  store: ClusterStore;
  nodes: NodeVolumes;
  locks: VolumeLocks;
  clock: Clock;
  newId: IdSource;
}

type Data = NonNullable<Preview['data']>;

export class PreviewWork {
  readonly #parts: WorkParts;
  /** As it was when the work began. The work is aborted when its state changes. */
  readonly #preview: Readonly<Preview>;
  readonly #signal: AbortSignal;

  constructor(parts: WorkParts, preview: Readonly<Preview>, signal: AbortSignal) {
    this.#parts = parts;
    this.#preview = preview;
    this.#signal = signal;
  }

  async remove(): Promise<void> {
    const preview = this.#preview;
    try {
      await this.#write((context) => planServicesRemoved(context, preview));
      await this.#write(({ view }) => planObjectsRemoved(view, preview, ['secrets', 'configs'])).catch(
        () => undefined,
      );
      await this.#clear();
      await this.#write((context) => {
        const { view } = context;
        const user = [...view.networks.all()]
          .filter(({ spec }) => owns(preview, spec.Name))
          .find(({ id }) => userOf(view, id));
        if (user) throw new Error(`network ${user.spec.Name} is in use by ${userOf(view, user.id)}`);
        const objects = planObjectsRemoved(view, preview, ['secrets', 'configs', 'networks']);
        return [...planServicesRemoved(context, preview), ...objects, previews.delete(preview.id)];
      });
    } catch (error) {
      await this.#say(`trying again: ${describeError(error)}`);
      await sleep(retryMs, undefined, { signal: this.#signal });
    }
  }

  async fill(): Promise<void> {
    const { id, release } = this.#preview;
    try {
      await this.#clear();
      const data = await this.#copy();
      if (this.#preview.terms.scrub && data.copies.length > 0) await this.#scrub(data);
      await this.#write(async (context, row) => {
        const transaction = new Transaction(context);
        transaction.add([previews.patch(row, { state: 'open', text: undefined, data, release: undefined })]);
        const submission =
          release && (await inTimeSlices(planSubmission(transaction.context, id, releaseRequest(release))));
        return [...transaction.changes, ...(submission?.changes ?? [])];
      });
    } catch (error) {
      await this.#write((_context, row) => [
        previews.patch(row, { state: 'failed', text: describeError(error), awaitsNode: undefined }),
      ]);
    }
  }

  /** Removes the services, volumes and logs, and in a removal the images too. */
  async #clear(): Promise<void> {
    const [{ store, nodes }, preview, signal] = [this.#parts, this.#preview, this.#signal];
    await this.#stopServices();
    const body = {
      volumes: [...preview.volumes, ...(preview.terms.scrub?.volumes ?? [])],
      withImages: preview.state === 'removing',
    };
    for (const done = new Set<string>(); ; await sleep(retryMs, undefined, { signal })) {
      const view = store.view();
      const left = [...view.nodes.all()].filter(
        (node) => !done.has(node.id) && (node.status.state !== 'down' || mustAwait(view, preview, node)),
      );
      const faults = await Promise.all(
        left.map(async (node) => {
          if (node.status.state === 'down') return `node ${node.description.hostname} is down`;
          const call = {
            node: referenceTo(node),
            method: 'POST',
            path: `/${preview.id}/remove-preview`,
            body,
            signal,
          };
          return nodes.ask(call).then(() => void done.add(node.id), describeError);
        }),
      );
      const fault = faults.find((each) => each !== undefined);
      if (fault === undefined) break;
      await this.#say(`waiting: ${fault}`, left.some(({ status }) => status.state === 'down') || undefined);
    }
    await this.#write(({ view }) => planVolumesForgotten(view, preview));
  }

  async #stopServices(): Promise<void> {
    await this.#write((context) => planServicesRemoved(context, this.#preview));
    if (isStopping(this.#parts.store.view(), this.#preview)) await this.#say('stopping its services');
    await this.#until(() => !isStopping(this.#parts.store.view(), this.#preview));
  }

  async #copy(): Promise<Data> {
    const [{ store, locks, clock }, preview] = [this.#parts, this.#preview];
    const copies = copiesOf(store.view(), preview);
    if (copies.length === 0) return { takenAtMs: clock.nowMs(), copies: [] };
    await this.#say(`copying ${copies.map(({ source }) => source).join(', ')}`);
    // Like an export, the copy only reads, and makes way for the source's failover.
    const request = {
      volumes: copies.map(({ source }) => source),
      operation: 'export',
      signal: this.#signal,
      waitsForBackup: true,
    } as const;
    return locks.hold(request, async ({ signal }) => {
      const takenAtMs = clock.nowMs();
      const view = store.view();
      const placed = copies.map((copy) => ({
        ...copy,
        node: usableNode(view, sourceNodeOf(view, [copy.source]), `which has volume ${copy.source}`),
      }));
      const nodes = distinctNodes(
        view,
        placed.map(({ node }) => node),
      );
      // All nodes work at once, so that their instants are close. None may still be at work after a failure.
      const jobs = nodes.map((node) =>
        this.#copyOn(
          node,
          placed.filter((copy) => copy.node.id === node.id),
          signal,
        ),
      );
      await Promise.allSettled(jobs);
      return { takenAtMs, copies: (await Promise.all(jobs)).flat() };
    });
  }

  async #copyOn(
    node: Data['copies'][number]['node'],
    copies: readonly VolumeCopy[],
    signal: AbortSignal,
  ): Promise<Data['copies']> {
    const [{ store, nodes, newId }, { id, terms }] = [this.#parts, this.#preview];
    const targets = Object.fromEntries(copies.map(({ source, volume }) => [source, volume]));
    const maxPauseMs = maxPauseMsOf(store.view(), terms.dataFrom!);
    const { clones } = await nodes.clone(node, { targets, maxPauseMs }, signal);
    for (const { volume, digest } of clones)
      await nodes.commit(
        node,
        targets[volume]!,
        { moveId: newId<never>(), digest, labels: { [stackLabel]: id } },
        signal,
      );
    await this.#write(() => copies.map(({ volume }) => firstLocation(volume, node)));
    return clones.map(({ volume, diskBytes }) => ({ volume: targets[volume]!, node, sizeBytes: diskBytes }));
  }

  async #scrub({ copies }: Data): Promise<void> {
    const preview = this.#preview;
    const deployment = () => historyOf(this.#parts.store.view(), preview.id).at(-1);
    await this.#say('scrubbing the copy');
    await this.#write(
      async (context) =>
        (await inTimeSlices(planSubmission(context, preview.id, scrubRequest(preview, copies)))).changes,
    );
    await this.#until(() => !isOpen(deployment() ?? { state: 'failed' }));
    // Leave out the reason, because it may quote the scrub's output, which the preview's token must not see.
    if (deployment()?.state !== 'succeeded')
      throw new Error(
        `the scrub has failed. An admin can see why with "enxame stack status ${preview.id}" and "docker service logs ${scrubNameOf(preview)}"`,
      );
    await this.#stopServices();
  }

  async #until(isDone: () => boolean): Promise<void> {
    while (!isDone()) await sleep(pollMs, undefined, { signal: this.#signal });
  }

  #say(text: string, awaitsNode?: true): Promise<void> {
    return this.#write((_context, row) =>
      row.text === text ? [] : [previews.patch(row, { text, awaitsNode })],
    );
  }

  async #write(
    plan: (context: WriteContext, row: Readonly<Preview>) => Change[] | Promise<Change[]>,
  ): Promise<void> {
    const { store, clock, newId } = this.#parts;
    await proposeInSequence(store, () => {
      const view = store.view();
      const row = previews.rows(view).get(this.#preview.id);
      this.#signal.throwIfAborted();
      if (row?.state !== this.#preview.state) throw new Error('the preview has changed');
      return plan({ view, access: rootAccess(), nowMs: clock.nowMs(), newId }, row);
    });
  }
}
