/** Sends requests to the service `web`, which calls `api` if there is one, and reports them as a gateway would. */
import {
  emptyTraffic,
  isWanted,
  type Change,
  type ClusterView,
  type IdSource,
  type NodeId,
  type RevisionId,
  type RevisionTraffic,
  type Task,
  type TrafficReport,
} from '#libs/model';
import type { BackEndChecks } from '../back-end-checks.js';
import { planFailingSites } from '../failing-sites.js';
import { planFailingUndo } from '../failing-undo.js';
import { planFailingUpdate } from '../failing-update.js';
import { RecentRequests } from '../recent-requests.js';

/** With `none` a request waits for ever, and with `timeout` until the gateway gives up. */
export type Answer = 'ok' | 'error' | 'none' | 'timeout' | 'avoided' | 'abandoned' | 'not-found';

export class Visitors {
  requests = new RecentRequests(-Infinity);
  backEnds?: BackEndChecks;
  failed = 0;
  /** How long each answer is reported to have taken. */
  answerSeconds = 0;
  /** The gateway's agent hangs, so its reports arrive only once this is false again. */
  isSilent = false;
  #unsent: TrafficReport[] = [];
  /** Answers one more request in each visit, on a second route. */
  second?: (web: string) => Exclude<Answer, 'timeout'>;
  #waitingOnSecond: RevisionId[] = [];
  #sent = 0;
  #waiting: { id: RevisionId; untilMs: number }[] = [];

  /** `answer` gets the tags of the images of the tasks that a request reaches. */
  constructor(
    readonly perVisit: number,
    readonly answer: (web: string, api: string) => Answer,
  ) {}

  visit(view: ClusterView, nowMs: number, newId?: IdSource): Change[] {
    const site = view.serviceByName('shop_web');
    if (site === undefined) return [];
    const running = [...view.tasks.all()].filter((task) => isWanted(task) && task.status.state === 'running');
    const pick = (name: string): Readonly<Task> | undefined => {
      const tasks = running.filter(({ serviceId }) => serviceId === view.serviceByName(name)?.id);
      return tasks[this.#sent % tasks.length];
    };
    const tagOf = (task?: Readonly<Task>): string =>
      view.revisions.get(task?.revisionId ?? '')?.taskTemplate.ContainerSpec!.Image.split(/[:@]/)[1] ?? '';
    const route = emptyTraffic();
    const revisions: Record<RevisionId, RevisionTraffic> = {};
    for (let count = 0; count < this.perVisit; count++, this.#sent++) {
      const web = pick('shop_web');
      if (web === undefined) continue;
      const answer = this.answer(tagOf(web), tagOf(pick('shop_api')));
      if (answer === 'avoided') continue;
      if (answer !== 'ok') this.failed++;
      if (answer === 'none' || answer === 'timeout')
        this.#waiting.push({ id: web.revisionId, untilMs: answer === 'none' ? Infinity : nowMs + 60_000 });
      else
        for (const traffic of [route, (revisions[web.revisionId] ??= emptyTraffic())]) {
          traffic.requests++;
          traffic.latency.sum += this.answerSeconds;
          const key = traffic === route ? 'rejected' : 'abandoned';
          traffic[key] =
            (traffic[key] ?? 0) +
            Number(answer === 'abandoned' || (answer === 'not-found' && traffic === route));
          if (answer === 'not-found' && traffic !== route) traffic.missing = (traffic.missing ?? 0) + 1;
          traffic.errors += Number(answer === 'error');
          traffic.faults = traffic.errors;
        }
    }
    for (const { id, untilMs } of this.#waiting) {
      if (!running.some(({ revisionId }) => revisionId === id)) continue;
      const traffic = (revisions[id] ??= emptyTraffic());
      if (nowMs < untilMs) traffic.waiting = (traffic.waiting ?? 0) + 1;
      else {
        for (const each of [route, traffic])
          [each.requests, each.errors] = [each.requests + 1, each.errors + 1];
        route.unanswered = (route.unanswered ?? 0) + 1;
        route.faults = route.errors;
      }
    }
    this.#waiting = this.#waiting.filter(({ untilMs }) => nowMs < untilMs);
    const routes: Record<string, RevisionTraffic> = { web: route };
    const web = pick('shop_web');
    const answer = web && this.second?.(tagOf(web));
    const secondParts = (id: RevisionId): RevisionTraffic[] => [
      (routes['admin'] ??= emptyTraffic()),
      (revisions[id] ??= emptyTraffic()),
    ];
    if (answer === 'none') this.#waitingOnSecond.push(web!.revisionId);
    else if (answer !== undefined && answer !== 'avoided')
      for (const traffic of secondParts(web!.revisionId)) {
        const add = (key: 'rejected' | 'missing' | 'abandoned') => (traffic[key] = (traffic[key] ?? 0) + 1);
        traffic.requests++;
        traffic.faults = traffic.errors += Number(answer === 'error');
        if (answer === 'abandoned') add('abandoned');
        if (traffic === routes['admin'] && (answer === 'abandoned' || answer === 'not-found'))
          add('rejected');
        else if (answer === 'not-found') add('missing');
      }
    this.#waitingOnSecond = this.#waitingOnSecond.filter((id) =>
      running.some(({ revisionId }) => revisionId === id),
    );
    for (const traffic of this.#waitingOnSecond.flatMap(secondParts))
      traffic.waiting = (traffic.waiting ?? 0) + 1;
    const services = { [site.id]: { open: 0, held: 0, revisions, routes } };
    this.#unsent.push({ periodMs: 500, services });
    for (const report of this.isSilent ? [] : this.#unsent.splice(0))
      this.requests.add(view, 'n1' as NodeId, report, nowMs);
    const input = { view, nowMs, requests: this.requests };
    return [
      ...planFailingSites(input, [site.id]),
      ...planFailingUpdate(input, site.id),
      ...(newId ? planFailingUndo({ ...input, newId }, site.id) : []),
    ];
  }
}
