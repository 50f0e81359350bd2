/**
 * No gateway sees a back end's answers, and callers with keep-alive connections may not reach a new task until the last
 * old one has gone. So during a deployment or an undo, a new task takes no connections until it answers `GET /` as the running ones do,
 * and is asked again for as long as old tasks are left. The same goes for a web server on a published port. A site's
 * new task is asked only at its start, so that no visitor meets a version that cannot answer at all.
 */
import { addressesOf, sitesOf, sitesOfRule, takesSite } from '#libs/compose/changes';
import type { Target } from '#libs/gateway';
import {
  anyPort,
  isJob,
  isWanted,
  publishedHttpPortsOf,
  settingsOf,
  stackLabel,
  type ClusterView,
  type NamedUrl,
  type NodeHealth,
  type Service,
  type Task,
} from '#libs/model';
import {
  endedByItself,
  isRescue,
  latestRollout,
  rolloutRules,
  stableVersion,
  TemplateComparison,
  undoesProven,
} from '#libs/orchestrator';
import { routedTargets } from '../../traffic/entry-ports.js';
import { routesIn } from '../../traffic/gateway/cluster-routes.js';
import { deployments, historyOf, isOpen, isRolloutUrgent, type Deployment } from './deployment-table.js';
import { keepsCrashing } from './final-verdict.js';
import { hadPage } from './missing-pages.js';
import { calls, configuredAddresses } from './service-calls.js';
import { isRouted } from './route-outcome.js';

const [peersMax, portsMax, foreignPathsMax] = [3, 4, 20];

export type Ask = (
  task: Readonly<Task>,
  greetings: readonly string[],
) => Promise<Pick<NodeHealth, 'speaks' | 'listeners' | 'rootStatuses'>>;

/** A task that runs is asked this often, and so many rounds are kept. */
const watch = { everyMs: 1_000, rounds: 4 };

interface Watched {
  askedAtMs: number;
  isAsking: boolean;
  /** Whether a task of that side has failed, newest first. */
  rounds: Record<'current' | 'older', boolean>[];
}

export class BackEndChecks {
  /** The last answers of each version, for the moments in which its nodes cannot be asked. */
  readonly #answers = new WeakMap<object, NodeHealth['speaks']>();
  readonly #watched = new WeakMap<object, Watched>();

  readonly #ask: Ask;

  constructor(ask: Ask) {
    this.#ask = ask;
  }

  /** Returns what to add to a starting task's `AwaitedPorts.greetings`. */
  async greetingsFor(view: ClusterView, task: Readonly<Task>, exposedPort = 0): Promise<string[]> {
    const service = view.services.get(task.serviceId);
    if (service === undefined) return [];
    const check = checkOf(view, service, { renamed: renamedTasksOf(view, service), exposedPort });
    if (check === undefined) return [];
    const { ports, current, older } = check;
    if (task.cause === 'create' && older.length === 0) return [];
    // After a migration the returning version may fail `GET /` for good, and still serves more than one that crashes.
    const leavesCrashes = leavesCrashingVersion(view, service);
    if (current.length === 0 && leavesCrashes) return [];
    const mayFail = check.mayFail && isOfVersion(view, service, task);
    // A health check may pass while every page fails, so it spares neither kind.
    const kind = mayFail ? 'root' : 'ready';
    // A version that has failed is no standard.
    const isOwnStandard = older.length === 0 || ((leavesCrashes || isRescue(service)) && current.length > 0);
    const peers = isRescue(service) && mayFail ? [...current, ...older] : isOwnStandard ? current : older;
    const answers = await Promise.all(
      peers.map((peer) => this.#answersOf(view, peer, greetings(kind, ports))),
    );
    const served = ports.filter(([port]) => {
      const known = answers.map((each) => each?.[`${kind}:${port}`]).filter((each) => each !== undefined);
      // The old tasks do not listen on a port that is new.
      return known.length > 0 ? known.some(Boolean) : older.length > 0 && hasAnswered(view, service);
    });
    // An older agent ignores `page`, so that comes in addition.
    const keepsPage = mayFail && ports.length === 1 && mustKeepPage(view, service);
    return [...greetings(kind, served), ...(keepsPage ? greetings('page', served) : [])];
  }

  /**
   * Judges the new tasks that run, and asks again when that is due. It is `unclear` while old tasks fail too. A health
   * check spares the service, unless it `isSuspect` because its stack's requests fail.
   */
  judge(
    view: ClusterView,
    service: Readonly<Service>,
    nowMs: number,
    isSuspect = false,
  ): 'passes' | 'fails' | 'unclear' | undefined {
    const [test = 'NONE'] = service.spec.TaskTemplate.ContainerSpec?.Healthcheck?.Test ?? [];
    if (isRouted(view, service) || (test !== 'NONE' && !isSuspect)) return undefined;
    const [check, revision] = [checkOf(view, service), view.revisions.get(service.revisionId)];
    if (!check?.mayFail || check.current.length === 0 || revision === undefined) return undefined;
    const state = this.#watched.get(revision) ?? { askedAtMs: -Infinity, isAsking: false, rounds: [] };
    this.#watched.set(revision, state);
    if (!state.isAsking && Math.abs(nowMs - state.askedAtMs) >= watch.everyMs) {
      Object.assign(state, { askedAtMs: nowMs, isAsking: true });
      const questions = [
        ...greetings('works', check.ports),
        ...(isSuspect ? greetings('root', check.ports) : []),
      ];
      const answersOf = async (tasks: Check['older']) =>
        (await Promise.all(tasks.map((task) => this.#ask(task, questions).catch(() => undefined)))).flatMap(
          (answer) => Object.values(answer?.speaks ?? {}),
        );
      void Promise.all([answersOf(check.current), answersOf(check.older)]).then(([current, older]) => {
        state.isAsking = false;
        // A node that cannot be asked must not end a hold.
        if (current.length === 0 || older.length === 0) return;
        const round = { current: !current.every(Boolean), older: !older.every(Boolean) };
        state.rounds = [round, ...state.rounds].slice(0, watch.rounds);
      });
    }
    const { rounds } = state;
    if (rounds.length === 0) return undefined;
    if (rounds.some(({ older }) => older)) return 'unclear';
    return rounds[0]!.current || rounds.filter(({ current }) => current).length > 1 ? 'fails' : 'passes';
  }

  async #answersOf(
    view: ClusterView,
    peer: Readonly<Task>,
    questions: string[],
  ): Promise<NodeHealth['speaks']> {
    const revision = view.revisions.get(peer.revisionId) ?? peer;
    const answer = await this.#ask(peer, questions).catch(() => undefined);
    if (answer !== undefined) this.#answers.set(revision, answer.speaks);
    return this.#answers.get(revision);
  }
}

/** A version to go back to may never have had a page. */
const mustKeepPage = (view: ClusterView, service: Readonly<Service>): boolean =>
  deployments.find(view, 'open', service.spec.Labels?.[stackLabel] ?? '')?.kind === 'deploy' &&
  latestRollout(service).kind === 'update' &&
  !isBackEnd(view, service) &&
  hadPage(view, service);

function leavesCrashingVersion(view: ClusterView, service: Readonly<Service>): boolean {
  const { kind, from, startedAtMs = 0 } = latestRollout(service);
  const hasCrashed = (task: Readonly<Task>): boolean =>
    task.revisionId === from?.revisionId && endedByItself(task);
  if (kind !== 'rollback' || !view.tasksOfService(service.id).some(hasCrashed)) return false;
  // One old crash says little about a version that is proven.
  return isRescue(service) || keepsCrashing(view, service, 0, startedAtMs);
}

/**
 * True while a rescue leaves running tasks that a user has cancelled, and that never failed. After a migration they may
 * be the only ones that work.
 */
function wasWithdrawn(service: Readonly<Service>, [task]: Check['older']): boolean {
  if (task === undefined || !isRescue(service) || latestRollout(service).state === 'succeeded') return false;
  const { rollouts = [] } = service;
  const update = rollouts.findLast(({ kind, to }) => kind === 'update' && to.revisionId === task.revisionId);
  return update?.state === 'rolled-back' && /^(cancelled|aborted) by /.test(update.reason ?? '');
}

/** An undo names the image by its digest, which gives the same version another revision. */
const isOfVersion = (
  view: ClusterView,
  { id, revisionId }: Readonly<Service>,
  task: Readonly<Task>,
): boolean => task.serviceId === id && new TemplateComparison(view).runs(task, revisionId);

interface Check {
  ports: [port: number, host: string][];
  /** A few of the running tasks of each side. */
  current: Readonly<Task>[];
  older: Readonly<Task>[];
  /** Otherwise a new task is only awaited for a while. */
  mayFail: boolean;
}

export const greetings = (
  kind: 'ready' | 'works' | 'root' | 'page' | 'http',
  ports: Check['ports'],
): string[] => ports.map(([port, host]) => `${kind}:${port}:${kind === 'http' ? host.split('/')[0] : host}`);

export const runs = (task: Readonly<Task>): boolean => isWanted(task) && task.status.state === 'running';

/** For a service that has never worked: the tasks that its callers or visitors use now, and that the deployment will prune. */
function renamedTasksOf(view: ClusterView, service: Readonly<Service>): Readonly<Task>[] {
  const { spec } = service;
  const { steps = [], content } = deployments.find(view, 'open', spec.Labels?.[stackLabel] ?? '') ?? {};
  if (steps.length === 0 || stableVersion(service) !== undefined) return [];
  const pruned = steps.flatMap(
    ({ stage, kind, objectId = '' }) =>
      (stage === 'prune' && kind === 'service' && view.services.get(objectId)) || [],
  );
  // A caller that already has the new address may be one that was renamed too.
  const callers = content!.services
    .filter(({ spec: next }) => calls(view, next, spec))
    .flatMap(({ spec: next }) => {
      const live = view.serviceByName(next.Name);
      return live && !calls(view, live.spec, spec) ? [live] : pruned;
    });
  return pruned
    .filter(
      (old) =>
        takesSite({ after: spec }, { before: old.spec }) ||
        callers.some((caller) => calls(view, caller.spec, old.spec)),
    )
    .flatMap((old) => view.tasksOfService(old.id).filter(runs));
}

function checkOf(
  view: ClusterView,
  service: Readonly<Service>,
  { renamed = [], exposedPort = 0 }: { renamed?: Readonly<Task>[]; exposedPort?: number } = {},
): Check | undefined {
  const { id, spec } = service;
  const deployment = historyOf(view, spec.Labels?.[stackLabel] ?? '').at(-1);
  const step = deployment?.steps.find(({ objectId, hasWritten }) => hasWritten && objectId === id);
  const { id: rolloutId, state, undoes } = latestRollout(service);
  // Such an undo is checked whether or not a deployment has ever written the service.
  const isUndoneByHand = state === 'running' && undoesProven(service) && step?.rolloutId !== rolloutId;
  if (step === undefined && !isUndoneByHand) return undefined;
  if (isRolloutUrgent(view, service)) return undefined;
  const ports = webPortsOf(view, service, exposedPort);
  const running = [...view.tasksOfService(id).filter(runs), ...renamed];
  const sample = (isCurrent: boolean) =>
    running.filter((task) => isOfVersion(view, service, task) === isCurrent).slice(0, peersMax);
  const [current, older] = [sample(true), sample(false)];
  const isWithdrawn = wasWithdrawn(service, older) && hasAnswered(view, service);
  // A deployment that fails or is cancelled may end before its rollback does.
  const isGoingBack =
    isWithdrawn ||
    (state === 'running' && (undoesProven(service) || (undoes !== undefined && undoes === step?.rolloutId)));
  if (!isGoingBack && !(deployment && isOpen(deployment))) return undefined;
  // The new version may need a migration that follows it.
  const awaitsJob = deployment?.steps.some(
    (step) => step.isJob && step.action !== 'keep' && step.state !== 'done',
  );
  const mayFail =
    older.length > 0 &&
    (isWithdrawn || !isRescue(service)) &&
    !leavesCrashingVersion(view, service) &&
    rolloutRules(service).failureAction !== 'continue' &&
    (isWithdrawn || isUndoneByHand || !awaitsJob);
  return ports.length === 0 ? undefined : { ports, current, older, mayFail };
}

/** The ports of a service that speak HTTP, each with what to name in a greeting. */
export function webPortsOf(
  view: ClusterView,
  service: Readonly<Service>,
  exposedPort: number,
): Check['ports'] {
  const deployment = historyOf(view, service.spec.Labels?.[stackLabel] ?? '').at(-1);
  if (isRouted(view, service)) {
    const others = (deployment?.content.services ?? []).flatMap(({ spec }) =>
      spec.Name === service.spec.Name ? [] : sitesOf(spec),
    );
    return [...routedPortsOf(view, service, exposedPort)]
      .slice(0, portsMax)
      .map(([port, site]) => [port, withForeignPaths(site, others)]);
  }
  const { named = [], configured = [] } = deployment ? addressesIn(view, service, deployment) : {};
  const called = httpPortsOf(named.some(({ isHttp }) => isHttp) ? named : configured);
  return (
    called.size > 0
      ? [...called]
      : publishedHttpPortsOf(service.spec).map((port): [number, string] => [port, 'localhost'])
  ).slice(0, portsMax);
}

/** Adds `!PATH` for each part of the site that another service has, so that no redirect is followed there. */
function withForeignPaths(site: string, others: readonly string[]): string {
  const paths = others
    .filter((other) => other.startsWith(site) && other !== site)
    .map((other) => other.slice(site.indexOf('/')))
    .filter((path) => /^[\w./~-]+$/.test(path));
  return [site, ...[...new Set(paths)].slice(0, foreignPathsMax)].join('!');
}

export const isBackEnd = (view: ClusterView, service: Readonly<Service>): boolean =>
  !isRouted(view, service) && !service.spec.EndpointSpec?.Ports?.length;

export const rootWarning = 'GET / gets a 5xx status';

/** True if the service has answered `GET /`, unless a release has succeeded with errors since. */
export function hasAnswered(view: ClusterView, { spec }: Readonly<Service>): boolean {
  for (const { state, steps } of historyOf(view, spec.Labels?.[stackLabel] ?? '').toReversed()) {
    const step = steps.find(({ stage, name }) => stage === 'services' && name === spec.Name);
    if (state === 'succeeded' && step?.warnings?.includes(rootWarning)) return false;
    if (step?.answeredBefore || (state === 'succeeded' && step?.answersHttp)) return true;
  }
  return false;
}

/** The ports on which a back end's task will be called once its deployment has ended, or `anyPort` if only a config names it. Empty for any other task. */
export function calledPortsOf(view: ClusterView, { serviceId, rolloutId }: Readonly<Task>): number[] {
  const service = view.services.get(serviceId);
  const deployment = service && deployments.find(view, 'open', service.spec.Labels?.[stackLabel] ?? '');
  if (rolloutId === undefined || !deployment?.steps.some((step) => step.rolloutId === rolloutId)) return [];
  if (isRouted(view, service!)) return [];
  const { named, configured } = addressesIn(view, service!, deployment);
  const ports = [...httpPortsOf(named).keys()];
  return ports.length === 0 && configured.length > 0 && !isJob(service!.spec) ? [anyPort] : ports;
}

/** The addresses of a service that the stack's other services have in their specs, and in their configs. */
function addressesIn(
  view: ClusterView,
  { spec }: Readonly<Service>,
  { content }: Readonly<Deployment>,
): Record<'named' | 'configured', NamedUrl[]> {
  const callers = content.services.flatMap((each) => (each.spec.Name === spec.Name ? [] : each.spec));
  return {
    named: callers.flatMap((caller) => addressesOf(spec, caller)),
    configured: callers.flatMap((caller) => configuredAddresses(view, spec, caller)),
  };
}

/** The ports of the `http://` URLs, with the host. Any other may not speak HTTP. */
const httpPortsOf = (urls: readonly NamedUrl[]): Map<number, string> =>
  new Map(urls.filter(({ isHttp }) => isHttp).map(({ port, host }) => [Number(port), host]));

/** For each port, the `HOST/PATH` of its widest site, as the task sees it. */
export function routedPortsOf(
  view: ClusterView,
  service: Readonly<Service>,
  exposedPort: number,
): Map<number, string> {
  const { sites = [], port: usualPort } = settingsOf(service.spec).http;
  const { routes = [] } = routesIn(view).get(service.id) ?? {};
  const siteOf = (target: Target): string => {
    const own = sites.flatMap(({ host, path = '', port = usualPort }) =>
      port === target.port ? host + path : [],
    );
    const others = routes
      .filter((route) => route.target?.port === target.port && route.target?.serviceId === service.id)
      .flatMap(({ rules, middlewares }) => {
        const isRewritten = middlewares.some(({ kind }) => /^(strip|add|replace)-/.test(kind));
        return rules
          .flatMap(({ text }) => sitesOfRule(text))
          .map((site) => (isRewritten ? site.split('/')[0]! : site));
      });
    const [host = 'localhost', ...path] =
      (own.length > 0 ? own : others)
        .map((site) => site.replace(/^\*\./, 'www.').replace(/^\*/, 'localhost'))
        .filter((site) => /^[\w.-]+(\/[\w./~-]*)?$/.test(site))
        .map((site) => site.split('/'))
        .toSorted((a, b) => a.length - b.length)[0] ?? [];
    return `${host}/${path.join('/')}`;
  };
  const targets = routedTargets(view, service).filter(({ protocol }) => protocol === 'http');
  return new Map(
    targets.flatMap((target) => {
      const { port = exposedPort } = target;
      return port > 0 ? [[port, siteOf(target)]] : [];
    }),
  );
}
