/**
 * No gateway counts the requests to a published port or a back end, and a site may have no visitors. So a deployment asks
 * each such web server for `GET /` when it begins and before it ends, and fails if that has stopped working, or never works on a new site.
 */
import { hasSiteThatLacks, publishedPortsOf } from '#libs/compose/changes';
import {
  isJob,
  isMissingPage,
  reachablePorts,
  redirectLoopStatus,
  stackLabel,
  type ClusterView,
  type Service,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import { findRollout, rolloutRules, TemplateComparison } from '#libs/orchestrator';
import {
  greetings,
  hasAnswered,
  isBackEnd,
  rootWarning,
  routedPortsOf,
  runs,
  webPortsOf,
  type Ask,
} from './back-end-checks.js';
import { historyOf, reroutes, type Deployment, type Step } from './deployment-table.js';
import { hadPage, onPurposeAdvice } from './missing-pages.js';
import { keepsData, type RequestInput } from './request-outcome.js';
import { countMin, hasSuccess, total } from './request-shares.js';
import { isRouted, servicesOf, type RouteFailure } from './route-outcome.js';
import { isSameSpec } from './stack-content.js';

/**
 * `throws` is the status 500, `error` any other 5xx, and `missing` most 4xx. It is `unasked` if no task's node answers, and
 * `unknown` if there is no web server, or no way to ask it.
 */
const worstFirst = [
  'throws',
  'error',
  'silent',
  'closed',
  'loop',
  'missing',
  'works',
  'unasked',
  'unknown',
] as const;
type Answer = (typeof worstFirst)[number];

const isError = (answer: string | undefined): boolean => answer === 'throws' || answer === 'error';
const lacksPage = (answer: string | undefined): boolean => answer === 'missing' || answer === 'loop';
const isTrouble = (answer: Answer): boolean => isError(answer) || lacksPage(answer) || answer === 'silent';
const [tasksMax, everyMs, freshMs] = [3, 1_000, 3_000];
/** A program with data may answer 503 while it migrates. */
const waitsMs = { usual: 60_000, data: 300_000, route: 10_000 };
/** A node waits 2.5 s for each, and goes on with the same request. */
const silentAsks = 5;
const silenceWarning = 'GET / gets no answer';
const missingWarning = 'GET / gets a 4xx status, and had a page before';
const loopWarning = 'GET / gets endless redirects';

function faultText(answer: Answer | undefined): string {
  if (isError(answer)) return 'a 5xx status';
  if (answer === 'loop') return 'endless redirects';
  return answer === 'missing' ? 'a 4xx status' : 'no answer';
}

interface Question {
  deployment: number | undefined;
  isOpen: boolean;
  answer?: Answer;
  /** When the planner first saw the answer. */
  seenAtMs?: number;
  /** When the request that brought the answer was sent. */
  askedAtMs?: number;
}

export class RootAnswers {
  /** By the service's revision. */
  readonly #questions = new WeakMap<object, Question>();
  readonly #ask: Ask;
  readonly #onAnswer: (() => void) | undefined;

  constructor(ask: Ask, onAnswer?: () => void) {
    this.#ask = ask;
    this.#onAnswer = onAnswer;
  }

  /** Undefined until there is a recent answer, to a request that was sent at `sinceMs` or later. Asks again when that is due. */
  of(view: ClusterView, service: Readonly<Service>, nowMs: number, sinceMs = -Infinity): Answer | undefined {
    const revision = view.revisions.get(service.revisionId);
    const ask = this.#askerOf(view, service);
    if (revision === undefined || ask === undefined) return 'unknown';

    const deployment = releasesOf(view, service).at(-1)?.number;
    const known = this.#questions.get(revision);
    const question: Question =
      known && known.deployment === deployment ? known : { deployment, isOpen: false };
    this.#questions.set(revision, question);
    if (question.answer !== undefined) question.seenAtMs ??= nowMs;
    const isOutdated = (question.askedAtMs ?? sinceMs) < Math.min(sinceMs, nowMs);
    const ageMs = isOutdated ? Infinity : Math.abs(nowMs - (question.seenAtMs ?? Infinity));
    if (!question.isOpen && ageMs >= everyMs) {
      question.isOpen = true;
      void ask().then((answer) => {
        Object.assign(question, { isOpen: false, answer, seenAtMs: undefined, askedAtMs: nowMs });
        this.#onAnswer?.();
      });
    }
    return ageMs < freshMs ? question.answer : undefined;
  }

  /**
   * Asks now, and again if the answer is bad, because one request may fail by chance, or be slow. A closed port counts
   * only on all tasks, because one of them may be starting.
   */
  async confirmed(view: ClusterView, service: Readonly<Service>): Promise<Answer> {
    const ask = this.#askerOf(view, service, 'closed');
    let answer: Answer = 'unasked';
    for (let asks = 1; ; asks++) {
      const next = (await ask?.()) ?? 'unknown';
      // Only an answer refutes a bad one. A busy node may be too slow to give any.
      if (!isTrouble(answer) || !['unasked', 'unknown'].includes(next)) answer = next;
      const isOpen = isTrouble(answer) || answer === 'unasked';
      if (!isOpen || asks >= (answer === 'silent' ? silentAsks : 2)) return answer;
    }
  }

  /** Undefined if the service has no web server that runs. */
  #askerOf(
    view: ClusterView,
    service: Readonly<Service>,
    onlyIfAll?: Answer,
  ): (() => Promise<Answer>) | undefined {
    // A task outlives a change of constraints, and an undo that only names its image by digest.
    const templates = new TemplateComparison(view);
    const tasks = view
      .tasksOfService(service.id)
      .filter((task) => runs(task) && templates.runsButForConstraints(task, service.revisionId))
      .slice(0, tasksMax);
    if (tasks.length === 0 || isJob(service.spec)) return undefined;
    const [exposedPort = 0, another] = tasks[0]!.status.container?.exposedPorts ?? [];
    const ports = webPortsOf(view, service, another === undefined ? exposedPort : 0);
    if (ports.length === 0) return undefined;
    return async () => {
      const all = await Promise.all(
        tasks.map((task) => this.#answerOf(task, ports).catch(() => 'unasked' as const)),
      );
      return worstFirst.find((each) => each !== onlyIfAll && all.includes(each)) ?? all[0]!;
    };
  }

  async #answerOf(task: Readonly<Task>, ports: [port: number, host: string][]): Promise<Answer> {
    const {
      speaks = {},
      listeners = [],
      rootStatuses = {},
    } = await this.#ask(task, greetings('root', ports));
    const failed = ports.filter(([port]) => speaks[`root:${port}`] === false);
    // Another protocol, such as TLS or gRPC, also counts as a status of 502.
    const { speaks: http = {} } = failed.length > 0 ? await this.#ask(task, greetings('http', failed)) : {};
    const errors = failed.filter(([port]) => http[`http:${port}`] !== false);
    if (errors.length > 0) return errors.some(([port]) => rootStatuses[port] === 500) ? 'throws' : 'error';
    const all = Object.values(speaks);
    // An older agent ignores the question, which says nothing against an open port.
    const isOpen = ports.some(([port]) => reachablePorts(listeners).includes(port));
    // A closed port is not greeted. Its task may have just replaced one that failed the check.
    if (all.length === 0) return isOpen ? 'unknown' : 'closed';
    if (all.includes(null)) return 'silent';
    if (!all.includes(true)) return 'unknown';
    const statuses = ports.map(([port]) => rootStatuses[port]);
    if (!statuses.every(isMissingPage)) return 'works';
    return statuses.includes(redirectLoopStatus) ? 'loop' : 'missing';
  }
}

const releasesOf = (view: ClusterView, { spec }: Readonly<Service>): readonly Readonly<Deployment>[] =>
  historyOf(view, spec.Labels?.[stackLabel] ?? '');

type AnswerInput = RequestInput & {
  answers?: Pick<RootAnswers, 'of'> | undefined;
  /** When the deployment had made its last change. An earlier answer may have come from what it has since removed. */
  sinceMs?: number;
};

/** A site's visitors are better evidence, unless `GET /` fails: they may all be a monitor's health checks. */
function finalAnswerOf(
  { view, nowMs, requests, answers, isUndo, sinceMs }: AnswerInput,
  step: Step,
  service: Readonly<Service>,
): Answer | 'visited' | undefined {
  // No caller may ever ask a back end for `/`, so it is judged only when it changes.
  if (isBackEnd(view, service) && !step.hasWritten) return 'unknown';
  const { recent = [], current = [] } = requests?.of(view, service, nowMs) ?? {};
  const isVisited = hasSuccess(current) || total(recent, 'requests') >= countMin;
  const found = answers ? answers.of(view, service, nowMs, sinceMs) : 'unknown';
  const isPageLost = lacksPage(found) && !isUndo && !isBackEnd(view, service) && hadPage(view, service);
  const answer = lacksPage(found) && !isPageLost ? 'works' : found;
  const isBad =
    isPageLost ||
    isError(answer) ||
    (answer === 'silent' && (hasAnswered(view, service) || !wasReleased(view, service)));
  return isVisited && answer !== undefined && !isBad ? 'visited' : answer;
}

/**
 * For a deployment that has yet to begin: records which services answer now, themselves or through the service whose
 * routes or published port they take. Undefined while an answer is due, unless it `isOverdue`.
 */
export function withEarlierAnswers(
  { view, nowMs, answers }: AnswerInput,
  { kind, stack, steps, content }: Readonly<Deployment>,
  isOverdue: boolean,
): readonly Step[] | undefined {
  if (answers === undefined || kind !== 'deploy' || steps.some(({ state }) => state !== 'queued'))
    return steps;
  const live = steps.flatMap((step) => (step.kind === 'service' && view.serviceByName(step.name)) || []);
  const found = live.map((service) => answers.of(view, service, nowMs));
  if (found.includes(undefined) && !isOverdue) return undefined;
  const withoutPage = live.filter((_, at) => lacksPage(found[at])).map(({ spec }) => spec);
  const withPage = [
    // A successor under another name must also bring back a page that a failed release has lost.
    ...live.filter((each, at) => found[at] === 'works' || hadPage(view, each)).map(({ spec }) => spec),
    ...releasedWithPage(view, stack),
  ];
  return steps.map((step) => {
    const { spec: next } = content.services.find(({ spec }) => spec.Name === step.name) ?? {};
    const isPredecessor = (spec: ServiceSpec): boolean =>
      spec.Name === step.name ||
      (hasSiteThatLacks(spec, undefined) && !hasSiteThatLacks(spec, next)) ||
      publishedPortsOf(spec).some((port) => publishedPortsOf(next).includes(port));
    if (step.stage !== 'services') return step;
    if (withPage.some(isPredecessor)) return { ...step, answeredBefore: true, hadPage: true };
    return withoutPage.some(isPredecessor) ? { ...step, answeredBefore: true } : step;
  });
}

/** The services of the stack's last release that had a page then, or when they last ran. */
function releasedWithPage(view: ClusterView, stack: string): ServiceSpec[] {
  const releases = historyOf(view, stack).filter(
    ({ kind, state }) => state === 'succeeded' && kind !== 'existing',
  );
  const hasPage = ({ Name }: ServiceSpec): boolean | undefined =>
    releases
      .flatMap(({ steps }) => steps)
      .findLast(({ kind, name, action, hasPage: has }) => {
        return kind === 'service' && name === Name && (has !== undefined || action === 'remove');
      })?.hasPage;
  return (releases.at(-1)?.content.services ?? []).map(({ spec }) => spec).filter(hasPage);
}

/**
 * For a deployment that begins: the number of the record of the stack as it was found, if a change by other means had
 * broken a page. Only the leader asks, so the manager that wrote the record could not know.
 */
export function brokenRecord(
  { view, nowMs, answers }: AnswerInput,
  { stack }: Readonly<Deployment>,
): number | undefined {
  const record = historyOf(view, stack).at(-2);
  const isBroken = (spec: ServiceSpec): boolean => {
    const live = view.serviceByName(spec.Name);
    const answer = live && !isSameSpec(view, live.spec, spec) ? answers?.of(view, live, nowMs) : undefined;
    return isError(answer) || lacksPage(answer);
  };
  return record?.kind === 'existing' && releasedWithPage(view, stack).some(isBroken)
    ? record.number
    : undefined;
}

/**
 * Asks the sites and published ports of the stack's last release that had a page then. `trouble` says why one does not
 * work now, and `doubts` name those that could not be asked.
 */
export async function probeStack(
  view: ClusterView,
  answers: Pick<RootAnswers, 'confirmed'>,
  stack: string,
): Promise<{ trouble: string | undefined; doubts: string[] }> {
  const doubts: string[] = [];
  const troubles = releasedWithPage(view, stack).map(async (spec) => {
    const live = view.serviceByName(spec.Name);
    if (live === undefined || isBackEnd(view, live)) return undefined;
    const [answer, isChanged] = [await answers.confirmed(view, live), !isSameSpec(view, live.spec, spec)];
    if (answer === 'unasked')
      doubts.push(`No node of service ${spec.Name} says whether it still answers. See "enxame status".`);
    if (!isTrouble(answer) && answer !== 'closed') return undefined;
    return `${faultOf(view, live, answer)}${isChanged ? ', after a change by other means' : ''}. See "enxame logs ${spec.Name}"`;
  });
  return { trouble: (await Promise.all(troubles)).find(Boolean), doubts };
}

function faultOf(view: ClusterView, service: Readonly<Service>, answer: Answer): string {
  const [site = ''] = routedPortsOf(view, service, 1).values();
  return `GET ${/\/.*/.exec(site)?.[0] ?? '/'} gets ${faultText(answer)} from service ${service.spec.Name}`;
}

/** Records the answer for the next deployment. The warning tells the user at once why this one waits. */
export function withAnswer(input: AnswerInput, step: Step): Step {
  const [service] = step.state === 'done' ? servicesOf(input.view, [step]) : [];
  const answer = service && finalAnswerOf(input, step, service);
  if (answer === undefined || answer === 'closed' || answer === 'unasked' || answer === 'unknown')
    return step;
  const { answersHttp: _answersHttp, warnings = [], ...rest } = step;
  const found = input.answers?.of(input.view, service!, input.nowMs) ?? 'unknown';
  // Silence does not refute an error.
  const kept = warnings.filter(
    (each) =>
      ![silenceWarning, missingWarning, loopWarning].includes(each) &&
      (each !== rootWarning || answer === 'silent'),
  );
  if (isError(answer)) kept.push(rootWarning);
  if (answer === 'missing') kept.push(missingWarning);
  if (found === 'loop' && !isBackEnd(input.view, service!)) kept.push(loopWarning);
  if (answer === 'silent') kept.push(silenceWarning);
  return {
    ...rest,
    ...((answer === 'works' || lacksPage(answer)) && { answersHttp: true }),
    ...(!['closed', 'unasked', 'unknown'].includes(found) && { hasPage: found === 'works' }),
    ...(kept.length > 0 && { warnings: kept }),
  };
}

/** Undefined if no web server holds the deployment back. */
export function answerFailure(input: AnswerInput, steps: readonly Step[]): RouteFailure | undefined {
  const written = steps.filter(({ hasWritten }) => hasWritten);
  const failures = steps.flatMap((step) =>
    servicesOf(input.view, [step]).flatMap((service) => failureOf(input, step, service, written) ?? []),
  );
  return failures.toSorted((a, b) => a.waitMs - b.waitMs)[0];
}

const wasReleased = (view: ClusterView, service: Readonly<Service>): boolean =>
  releasesOf(view, service).some(
    ({ state, content }) =>
      state === 'succeeded' && content.services.some(({ spec }) => spec.Name === service.spec.Name),
  );

export const hasLostPage = (step: Step): boolean => step.hadPage === true && lastFaultOf(step) !== 'unknown';

function lastFaultOf({ warnings = [], hadPage: had }: Step): Answer {
  if (warnings.includes(rootWarning)) return 'error';
  if (had && warnings.includes(loopWarning)) return 'loop';
  return warnings.includes(missingWarning) ? 'missing' : 'unknown';
}

/** True if the deployment has started no program that could still be warming up. */
function onlyReroutes(
  view: ClusterView,
  service: Readonly<Service>,
  [step, another]: readonly Step[],
): boolean {
  return (
    step?.objectId === service.id &&
    another === undefined &&
    findRollout(view, step.rolloutId ?? '')?.kind === 'check' &&
    reroutes(releasesOf(view, service).at(-1)!, step.name)
  );
}

function failureOf(
  input: AnswerInput,
  step: Step,
  service: Readonly<Service>,
  written: readonly Step[],
): RouteFailure | undefined {
  const found = finalAnswerOf(input, step, service);
  if (found === undefined) return { reason: 'no answer has arrived', waitMs: Infinity, isDoubt: true };
  // Neither falling asleep nor a node that is slow to answer cures a version.
  const lastFault = found === 'unknown' || found === 'unasked' ? lastFaultOf(step) : 'unknown';
  const answer = lastFault === 'unknown' ? found : lastFault;
  if (answer === 'works' || answer === 'unknown' || answer === 'visited') return undefined;
  const { Name: name } = service.spec;
  const hasWorked = hasAnswered(input.view, service);
  // Nothing declares a published port's protocol or host, and a proxy may answer an unknown host with 503, or not at all.
  const isFirstFault = isRouted(input.view, service)
    ? answer !== 'closed'
    : answer === 'throws' && !isBackEnd(input.view, service);
  const isFault = hasWorked || (isFirstFault && !wasReleased(input.view, service));
  if (rolloutRules(service).failureAction === 'continue' || !isFault) return undefined;
  // A new leader cannot ask until the nodes have connected to it.
  if (answer === 'unasked')
    return {
      reason: `no node of service ${name} says whether it answers. See "enxame status"`,
      waitMs: waitsMs.usual,
      isDoubt: true,
    };
  const mayMigrate = step.hasWritten && !input.isUndo && !lacksPage(answer);
  const isWrongRoute =
    !input.isUndo && (answer === 'throws' || lacksPage(answer)) && onlyReroutes(input.view, service, written);
  const advice = input.isUndo ? '' : `. ${onPurposeAdvice}`;
  return {
    reason: `${faultOf(input.view, service, answer)}${hasWorked ? ', and worked before' : ''}. See "enxame logs ${name}"${advice}`,
    waitMs: isWrongRoute
      ? waitsMs.route
      : waitsMs[mayMigrate && keepsData(input.view, service) ? 'data' : 'usual'],
  };
}
