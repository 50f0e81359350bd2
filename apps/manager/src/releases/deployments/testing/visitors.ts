/** Sends requests to the service `web`, which calls `api` if there is one, and reports them as a gateway would. */
import {
  emptyTraffic,
  type Change,
  type ClusterView,
  type RevisionId,
  type RevisionTraffic,
  type Task,
} from '#libs/model';
import { countRequests, runs } from '#libs/orchestrator';
import { ReleaseCounter } from '../../rollouts/release-counter.js';

export type Answer = 'ok' | 'error' | 'abandoned' | 'not-found' | 'avoided';

export class Visitors {
  /** A new leader has a new one. */
  counter = new ReleaseCounter();
  failed = 0;
  #sent = 0;

  /** `answer` gets the tags of the images of the tasks that a request reaches, the request's number, and whether `old` has left the route to `web`. */
  constructor(
    readonly perVisit: number,
    readonly answer: (web: string, api: string, number: number, isRouted: boolean) => Answer,
  ) {}

  visit(view: ClusterView, nowMs: number): Change[] {
    const site = view.serviceByName('shop_web');
    if (site === undefined) return [];
    const pick = (name: string): Readonly<Task> | undefined => {
      const service = view.serviceByName(name);
      const tasks = service ? view.tasksOfService(service.id).filter(runs) : [];
      return tasks[this.#sent % tasks.length];
    };
    const tagOf = (task?: Readonly<Task>): string =>
      view.revisions.get(task?.revisionId ?? '')?.taskTemplate.ContainerSpec!.Image.split(/[:@]/)[1] ?? '';
    const revisions: Record<RevisionId, RevisionTraffic> = {};
    for (let count = 0; count < this.perVisit; count++, this.#sent++) {
      const web = pick('shop_web');
      const answer = web
        ? this.answer(tagOf(web), tagOf(pick('shop_api')), this.#sent, !view.serviceByName('shop_old'))
        : 'avoided';
      if (answer === 'avoided') continue;
      if (answer !== 'ok') this.failed++;
      const traffic = (revisions[web!.revisionId] ??= emptyTraffic());
      traffic.requests++;
      traffic.latency.counts[0]!++;
      traffic.errors += Number(answer === 'error');
      traffic.abandoned = (traffic.abandoned ?? 0) + Number(answer === 'abandoned');
      traffic.missing = (traffic.missing ?? 0) + Number(answer === 'not-found');
    }
    return [...countRequests(view, site, [revisions]), ...this.counter.add(view, site, [revisions], nowMs)];
  }
}
