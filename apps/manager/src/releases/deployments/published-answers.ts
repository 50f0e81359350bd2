/**
 * No gateway counts the requests to a published port, and a sole replica that stops first has no old task to be compared
 * with. So a deployment asks each such web server for `GET /` before it ends, and compares with the last release.
 */
import { stackLabel, type ClusterView, type Service, type Task } from '#libs/model';
import { rolloutRules } from '#libs/orchestrator';
import { greetings, publishedHttpPortsOf, runs, type Ask } from './back-end-checks.js';
import { historyOf, type Deployment, type Step } from './deployment-table.js';
import { keepsData } from './request-outcome.js';
import { isRouted, servicesOf, type RouteFailure } from './route-outcome.js';

/** It is `unasked` if no task's node answers, and `unknown` if there is no web server to ask. */
type Answer = 'works' | 'error' | 'silent' | 'unasked' | 'unknown';

const worstFirst: readonly Answer[] = ['error', 'silent', 'works', 'unasked', 'unknown'];
const [tasksMax, everyMs, freshMs] = [3, 1_000, 3_000];
/** A program with data may answer 503 while it migrates. */
const waitsMs = { usual: 60_000, data: 300_000 };
const warning = 'GET / on its published port gets a 5xx status';

interface Question {
  deployment: number | undefined;
  isOpen: boolean;
  answer?: Answer;
  /** When the planner first saw the answer. */
  seenAtMs?: number;
}

export class PublishedAnswers {
  /** By the service's revision. */
  readonly #questions = new WeakMap<object, Question>();
  readonly #ask: Ask;

  constructor(ask: Ask) {
    this.#ask = ask;
  }

  /** Undefined until there is a recent answer. Asks again when that is due. */
  of(view: ClusterView, service: Readonly<Service>, nowMs: number): Answer | undefined {
    const ports = [...publishedHttpPortsOf(service)];
    if (ports.length === 0 || isRouted(view, service)) return 'unknown';
    const revision = view.revisions.get(service.revisionId);
    const tasks = view
      .tasksOfService(service.id)
      .filter((t) => runs(t) && t.revisionId === service.revisionId);
    if (revision === undefined || tasks.length === 0) return 'unknown';

    const deployment = releasesOf(view, service).at(-1)?.number;
    const known = this.#questions.get(revision);
    const question: Question =
      known && known.deployment === deployment ? known : { deployment, isOpen: false };
    this.#questions.set(revision, question);
    if (question.answer !== undefined) question.seenAtMs ??= nowMs;
    const ageMs = Math.abs(nowMs - (question.seenAtMs ?? Infinity));
    if (!question.isOpen && ageMs >= everyMs) {
      question.isOpen = true;
      const asked = tasks
        .slice(0, tasksMax)
        .map((task) => this.#answerOf(task, ports).catch(() => 'unasked' as const));
      void Promise.all(asked).then((all) => {
        const answer = worstFirst.find((each) => all.includes(each));
        Object.assign(question, { isOpen: false, answer, seenAtMs: undefined });
      });
    }
    return ageMs < freshMs ? question.answer : undefined;
  }

  async #answerOf(task: Readonly<Task>, ports: [port: number, host: string][]): Promise<Answer> {
    const { speaks = {} } = await this.#ask(task, greetings('root', ports));
    const failed = ports.filter(([port]) => speaks[`root:${port}`] === false);
    // Another protocol, such as TLS or gRPC, also counts as a status of 502.
    const { speaks: http = {} } = failed.length > 0 ? await this.#ask(task, greetings('http', failed)) : {};
    if (failed.some(([port]) => http[`http:${port}`] !== false)) return 'error';
    const all = Object.values(speaks);
    // A closed port is not greeted. Its task may have just replaced one that failed the check.
    return all.length === 0 || all.includes(null) ? 'silent' : all.includes(true) ? 'works' : 'unknown';
  }
}

const releasesOf = (view: ClusterView, { spec }: Readonly<Service>): readonly Readonly<Deployment>[] =>
  historyOf(view, spec.Labels?.[stackLabel] ?? '');

interface AnswerInput {
  view: ClusterView;
  nowMs: number;
  answers?: Pick<PublishedAnswers, 'of'> | undefined;
}

/** Records the answer for the next deployment. The warning tells the user at once why this one waits. */
export function withAnswer({ view, nowMs, answers }: AnswerInput, step: Step): Step {
  const [service] = step.state === 'done' ? servicesOf(view, [step]) : [];
  const answer = service && answers?.of(view, service, nowMs);
  if (answer !== 'works' && answer !== 'error') return step;
  const { answersHttp: _answersHttp, warnings = [], ...rest } = step;
  const kept = [...warnings.filter((each) => each !== warning), ...(answer === 'error' ? [warning] : [])];
  return {
    ...rest,
    ...(answer === 'works' && { answersHttp: true }),
    ...(kept.length > 0 && { warnings: kept }),
  };
}

/** Undefined if no web server on a published port holds the deployment back. */
export function answerFailure(input: AnswerInput, steps: readonly Step[]): RouteFailure | undefined {
  const failures = servicesOf(input.view, steps).flatMap((service) => failureOf(input, service) ?? []);
  return failures.toSorted((a, b) => a.waitMs - b.waitMs)[0];
}

function failureOf(
  { view, nowMs, answers }: AnswerInput,
  service: Readonly<Service>,
): RouteFailure | undefined {
  const answer = answers ? answers.of(view, service, nowMs) : 'unknown';
  if (answer === undefined) return { reason: 'no answer has arrived', waitMs: Infinity, isDoubt: true };
  if (answer === 'works' || answer === 'unknown') return undefined;
  if (rolloutRules(service).failureAction === 'continue') return undefined;
  const { Name: name } = service.spec;
  const stepIn = ({ steps }: Readonly<Deployment>) =>
    steps.find((step) => step.name === name && (step.answersHttp || step.warnings?.includes(warning)));
  const release = releasesOf(view, service).findLast((row) => row.state === 'succeeded' && stepIn(row));
  if (release === undefined || !stepIn(release)!.answersHttp) return undefined;
  // A new leader cannot ask until the nodes have connected to it.
  if (answer === 'unasked')
    return {
      reason: `no node of service ${name} says whether it answers. See "enxame status"`,
      waitMs: waitsMs.usual,
      isDoubt: true,
    };
  const what = answer === 'error' ? 'a 5xx status' : 'no answer';
  return {
    reason: `GET / gets ${what} from service ${name}, and worked in deployment ${release.number}. See "enxame logs ${name}". If that is intended, set update_config.failure_action: continue`,
    waitMs: waitsMs[keepsData(view, service) ? 'data' : 'usual'],
  };
}
