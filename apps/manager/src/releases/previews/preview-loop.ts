/** Ends the previews that have expired, and starts the work on those that need data or are being removed. */
import type { Log } from '#libs/log';
import type { ClusterStore, ClusterView, IdSource } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { setTimeout as sleep } from 'node:timers/promises';
import { clockToken, idSourceToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import { NodeVolumes } from '../../data/volumes/node-volumes.js';
import { VolumeLocks } from '../../data/volumes/volume-locks.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { deployments } from '../deployments/deployment-table.js';
import { owns, previews, type Preview } from './preview-tables.js';
import { PreviewWork, type WorkParts } from './preview-work.js';

/** A preview without services ends after this long, which leaves time for the builds before its first deployment. */
const unusedMsMax = 3_600_000;
const restMs = 1_000;

export function isOver(view: ClusterView, preview: Readonly<Preview>, nowMs: number): boolean {
  if (preview.state === 'removing') return false;
  if (nowMs >= preview.expiresAtMs) return true;
  if (preview.state === 'filling' || nowMs - preview.updatedAtMs < unusedMsMax) return false;
  return (
    !deployments.find(view, 'open', preview.id) &&
    ![...view.services.all()].some(({ spec }) => owns(preview, spec.Name))
  );
}

@Injectable()
export class PreviewLoop extends LeaderLoop {
  readonly #parts: WorkParts;
  /** By the preview's ID. */
  readonly #running = new Map<string, { state: Preview['state']; abort: AbortController }>();

  constructor(
    @Inject(leaderStoreToken) store: ClusterStore,
    @Inject(NodeVolumes) nodes: NodeVolumes,
    @Inject(VolumeLocks) locks: VolumeLocks,
    @Inject(clockToken) clock: Clock,
    @Inject(idSourceToken) newId: IdSource,
    @Inject(logToken) private readonly log: Log,
  ) {
    const runsAfter = ({ table }: { table: string }): boolean => table === previews.name;
    super({
      store,
      clock,
      log,
      name: 'previews',
      failure: 'cannot end a preview',
      everyMs: 10_000,
      runsAfter,
    });
    this.#parts = { store, nodes, locks, clock, newId };
  }

  protected override begin(): (() => void)[] {
    return [() => this.#running.forEach(({ abort }) => abort.abort())];
  }

  protected async run(): Promise<void> {
    const { store, clock } = this.#parts;
    const view = store.view();
    const rows = previews.rows(view);
    for (const [id, { state, abort }] of this.#running) if (rows.get(id)?.state !== state) abort.abort();
    for (const row of rows.all())
      if ((row.state === 'filling' || row.state === 'removing') && !this.#running.has(row.id))
        void this.#work(row);
    const over = [...rows.all()].filter((row) => isOver(view, row, clock.nowMs()));
    if (over.length > 0)
      await store.propose(over.map((row) => previews.patch(row, { state: 'removing', text: undefined })));
  }

  async #work(preview: Readonly<Preview>): Promise<void> {
    const { id, state } = preview;
    const abort = new AbortController();
    this.#running.set(id, { state, abort });
    const work = new PreviewWork(this.#parts, preview, abort.signal);
    await (state === 'filling' ? work.fill() : work.remove()).catch(async (error: unknown) => {
      if (abort.signal.aborted) return;
      this.log('warn', 'cannot store the progress of a preview', { preview: id, error });
      await sleep(restMs);
    });
    this.#running.delete(id);
    this.reconciler.kick('the work on a preview ended');
  }
}
