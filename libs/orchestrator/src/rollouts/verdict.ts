/**
 * Compares the requests of two versions. A version fails only if chance is a poor explanation: a one-sided likelihood-ratio test
 * (G-test) of "the new share of bad requests is at most a margin above the old one".
 */
import {
  quantile,
  type HistogramState,
  type RevisionTraffic,
  type StepResult,
  type VersionFigures,
} from '#libs/model';

export type Judgement = Omit<StepResult, 'percent'>;

export interface Comparison {
  old: RevisionTraffic;
  new: RevisionTraffic;
}

export interface Sample {
  total: number;
  bad: number;
}

/**
 * `evidence` is the G statistic needed to fail a version. During a step the test is repeated every second, so it needs
 * four standard deviations. At the end of a step it runs once, at the 0.5% level. `slowMargin` is larger during a step,
 * while the new version warms up.
 */
const rules = {
  during: { evidence: 16, slowMargin: 0.5 },
  end: { evidence: 6.6, slowMargin: 0.1 },
};
/**
 * The minimum number of bad requests for a failure. The test's approximation is poor for fewer, and one client's bad
 * luck must not decide.
 */
const badMin = { errors: 5, slow: 20 };
/** A request is slow if it takes twice the old version's 95th percentile, and at least this long. */
const slowSecondsMin = 0.1;
const requestsToPass = { min: 30, max: 300 };
/** Fewer requests say little about the old version. */
export const oldRequestsMin = 30;

export type Moment = keyof typeof rules;

/** The requests that got a 5xx status or no answer. */
export const errorsIn = ({ requests, errors, abandoned = 0 }: RevisionTraffic): Sample => ({
  total: requests,
  bad: Math.min(requests, errors + abandoned),
});

/** The traffic rule of canaries, updates and deployments. No earlier requests count as no errors. */
export const hasMoreErrors = (newer: Sample, older: Sample, margin: number, moment: Moment): boolean =>
  newer.bad >= badMin.errors && evidenceOf(newer, older, margin) >= rules[moment].evidence;

/** True if so many requests have failed that the service counts as failing, whatever it did before. */
export const mostlyFails = ({ total, bad }: Sample): boolean => bad >= badMin.errors && 2 * bad >= total;

/** Judges a step of a canary or blue-green rollout. Only these compare response times. */
export function judge(traffic: Comparison, maxErrors: number, moment: Moment): Judgement {
  const { evidence, slowMargin } = rules[moment];
  const figures = { old: figuresOf(traffic.old), new: figuresOf(traffic.new) };
  const slowSeconds = slowSecondsOf(traffic.old.latency);
  const sides = (sample: (side: RevisionTraffic) => Sample) => ({
    old: sample(traffic.old),
    new: sample(traffic.new),
  });
  const failures = { verb: 'failed', margin: maxErrors, ...sides(errorsIn) };
  const delays = {
    verb: `took over ${slowSeconds * 1000} ms`,
    margin: slowMargin,
    ...sides(({ latency }) => slowerThan(latency, slowSeconds)),
  };
  const describe = (test: typeof failures): string =>
    `${countOf(test.new, ' requests')} ${test.verb} on the new version, ${countOf(test.old)} on the old`;
  const { requests, errors } = traffic.new;
  const onlyFails = errors === requests;
  // If the new version fails every request, ignore an error-free old sample, which may be too small for the test.
  const standard = onlyFails && failures.old.bad === 0 ? { total: 0, bad: 0 } : failures.old;
  if (hasMoreErrors(failures.new, standard, maxErrors, moment))
    return { verdict: 'fail', reason: `a high error rate: ${describe(failures)}`, ...figures };
  const isSlower = delays.old.total > 0 && evidenceOf(delays.new, delays.old, slowMargin) >= evidence;
  if (delays.new.bad >= badMin.slow && isSlower)
    return { verdict: 'fail', reason: `slow responses: ${describe(delays)}`, ...figures };
  if (seemsToHang(traffic.new)) {
    const { answered, unanswered } = answersOf(traffic.new);
    const reason = `${unanswered} of ${answered + unanswered} requests have had no response from the new version`;
    return { verdict: 'too-little-traffic', reason, ...figures };
  }
  const doubtful = [failures, delays].find((test) => shareOf(test.new) - shareOf(test.old) > test.margin);
  // The rule of three: 3/m requests without an error show that the share of errors is below m.
  const needed = Math.min(Math.max(3 / maxErrors, requestsToPass.min), requestsToPass.max);
  const areErrorsExcused = errors <= maxErrors * requests || traffic.old.requests >= oldRequestsMin;
  const passes = doubtful === undefined && requests >= needed && areErrorsExcused && !onlyFails;
  return {
    verdict: passes ? 'pass' : 'too-little-traffic',
    reason: describe(doubtful ?? failures),
    ...figures,
  };
}

/**
 * True if the new version had errors and has not passed. The rollout must then not continue just because the tasks are
 * healthy.
 */
export function hasOpenErrors({ verdict, new: { errors } }: Judgement): boolean {
  return verdict !== 'pass' && errors > 0;
}

/** True if a step only keeps visitors on a broken version, as after a migration. `percent` is the new version's share. */
export function onlyOldFails({ old, new: newer }: Judgement, percent: number): boolean {
  const isBroken = old.requests >= oldRequestsMin && 2 * old.errors >= old.requests;
  const needed = old.errors === old.requests ? 2 : 2 * badMin.errors;
  return isBroken && percent < 100 && newer.errors === 0 && (percent === 0 || newer.requests >= needed);
}

/**
 * True if most requests have had no response. That alone does not fail a version, because the requests may be long
 * polls, or their clients impatient.
 */
export function seemsToHang(traffic: RevisionTraffic): boolean {
  const { answered, unanswered } = answersOf(traffic);
  return unanswered > answered;
}

function answersOf({ requests, waiting = 0, streaming = 0, abandoned = 0 }: RevisionTraffic) {
  // An abandoned request may have been counted as waiting before.
  return { answered: requests - abandoned + streaming, unanswered: Math.max(waiting, abandoned) };
}

/**
 * Returns the G statistic: twice the log-likelihood ratio of the observed shares against the best fit in which the new
 * share is exactly `margin` above the old one.
 */
function evidenceOf(newer: Sample, older: Sample, margin: number): number {
  if (shareOf(newer) - shareOf(older) <= margin) return 0;
  if (older.total === 0) return 2 * (logLikelihood(newer, shareOf(newer)) - logLikelihood(newer, margin));
  const atMargin = (share: number): number =>
    logLikelihood(older, share) + logLikelihood(newer, share + margin);
  // The function is concave, so a ternary search finds its maximum.
  let [low, high] = [0, 1 - margin];
  for (let round = 0; round < 50; round++) {
    const third = (high - low) / 3;
    if (atMargin(low + third) < atMargin(high - third)) low += third;
    else high -= third;
  }
  const asSeen = logLikelihood(older, shareOf(older)) + logLikelihood(newer, shareOf(newer));
  return 2 * (asSeen - atMargin((low + high) / 2));
}

function logLikelihood({ total, bad }: Sample, share: number): number {
  return (bad > 0 ? bad * Math.log(share) : 0) + (total > bad ? (total - bad) * Math.log(1 - share) : 0);
}

function shareOf({ total, bad }: Sample): number {
  return total === 0 ? 0 : bad / total;
}

export function countOf(sample: Sample, noun = ''): string {
  const share = sample.bad === 0 ? '' : ` (${Number((100 * shareOf(sample)).toFixed(1))}%)`;
  return `${sample.bad} of ${sample.total}${noun}${share}`;
}

function sum(counts: readonly number[]): number {
  return counts.reduce((total, count) => total + count, 0);
}

function slowSecondsOf(old: HistogramState): number {
  const least = Math.max(2 * quantile(old, 0.95), slowSecondsMin);
  return old.bounds.find((bound) => bound >= least) ?? Infinity;
}

function slowerThan({ counts, bounds }: HistogramState, seconds: number): Sample {
  const at = bounds.indexOf(seconds);
  return { total: sum(counts), bad: at < 0 ? 0 : sum(counts.slice(at + 1)) };
}

function figuresOf({ requests, errors, latency }: RevisionTraffic): VersionFigures {
  const seconds = quantile(latency, 0.95);
  return { requests, errors, ...(seconds === 0 ? {} : { p95Ms: Math.ceil(seconds * 1000) }) };
}
