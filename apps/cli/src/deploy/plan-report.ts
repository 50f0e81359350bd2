/** Formats a plan as text and as JSON. Neither includes the content of a secret or config. */
import type { Operations } from '#libs/api-client';
import {
  consequencesOf,
  mayChange,
  type Plan,
  type ServicePlan,
  type Stack,
  type Warning,
} from '#libs/compose';
import { jobWriterLines, removalConsequences, takeoverConsequences } from '#libs/compose/changes';
import { isHookVariable, isJob, memoized } from '#libs/model';
import { columns } from '../output.js';
import { changeLine } from '../stacks/stack-lines.js';
import { checkLines, checkTextOf, scheduleLines } from './check-lines.js';
import { dataLines } from './data-report.js';
import { snapshotAdvice } from './snapshot-advice.js';

export interface Report {
  stack: Stack;
  plan: Plan;
  buildCount: number;
  prunes: boolean;
  /** Whether the command line asks for a snapshot. If undefined, the services' labels decide. */
  snapshot?: boolean;
  warnings: Warning[];
  /** Images that are already running, and whose tag could not be resolved to its current digest. */
  unchecked?: string[];
  /** Undefined if no service changes. */
  fit: Operations['checkPlacement']['response'] | undefined;
}

const fieldsShownMax = 6;

export function changesAnything({ plan, prunes }: Pick<Report, 'plan' | 'prunes'>): boolean {
  const resources = plan.networks.length + plan.payloads.length + (prunes ? plan.leftovers.length : 0);
  return resources > 0 || plan.formerModes.length > 0 || plan.services.some(mayChange);
}

export function planLines(report: Report, isDetailed: boolean): string[] {
  const { stack, plan, prunes, fit } = withoutSecrets(report);
  const consequences = consequencesIn(report);
  const count = (...actions: ServicePlan['action'][]): number =>
    plan.services.filter(({ action }) => actions.includes(action)).length;
  const totals = [
    [report.buildCount, 'to build'],
    [count('create'), 'to create'],
    [count('update', 'recreate'), 'to update'],
    [count('retry'), 'to retry'],
    [prunes ? plan.leftovers.length : 0, 'to remove'],
    [count('unchanged'), 'unchanged'],
  ].filter(([number]) => number !== 0);
  const changing = plan.services.filter(mayChange);
  const services = columns(changing.map((each) => [each.service.key, actionText(each)])).flatMap(
    (line, index) => [
      line,
      ...(consequences.get(changing[index]!.service) ?? []).map((text) => `      ! ${text}`),
      ...(isDetailed ? (changing[index] as ServicePlan).differences.map(changeLine) : []),
    ],
  );
  // The short form lists networks, secrets and configs only if no service changes.
  const resources =
    !isDetailed && changing.length > 0
      ? []
      : [
          ...plan.networks.map(({ spec }) => `  create network ${spec.Name}`),
          ...plan.payloads.map(
            ({ payload, live }) => `  ${live ? 'update' : 'create'} ${payload.kind} ${payload.title}`,
          ),
        ];
  const wanted = plan.services.map(({ spec }) => ({ after: spec }));
  const leftovers = plan.leftovers.flatMap(({ kind, name, takeover, isBackedUp, hasOpenRun }) => {
    if (!prunes) return `  ${kind} ${name} is no longer in the project; --prune removes it`;
    const spec = plan.departed.find(({ Name }) => kind === 'service' && Name === name);
    return [
      `  remove ${kind} ${name}${takeover ? `, before ${takeover.by.key} starts writing to ${takeover.data}` : ''}${isBackedUp ? '; its backups end' : ''}`,
      ...(hasOpenRun ? [`      ! ${name} has a run in progress, which is stopped`] : []),
      ...(spec ? removalConsequences(spec, wanted) : []).map((text) => `      ! ${name} ${text}`),
    ];
  });
  const misfits = (fit?.services ?? [])
    .filter(({ fits }) => !fits)
    .flatMap(({ name, placed, wanted, reason, details }) => [
      `${name} does not fit: ${placed} of ${wanted} tasks can be placed${reason ? `: ${reason}` : ''}`,
      ...details.map((line) => `  ${line}`),
    ]);
  for (const { spec } of changing)
    if (
      (spec.Mode?.Global ?? spec.Mode?.GlobalJob) &&
      fit?.services.some(({ name, wanted }) => name === spec.Name && wanted === 0)
    )
      misfits.push(`${spec.Name} does not fit: no active node meets its constraints`);
  return [
    `${stack.name}: ${totals.map((total) => total.join(' ')).join(', ') || 'no services'}`,
    ...services,
    ...resources,
    ...leftovers,
    ...plan.formerModes.map(
      (name) => `  remove service ${name}, with the anonymous volumes that it has kept`,
    ),
    ...(report.unchecked ?? []).map(
      (image) => `  image ${image} could not be checked for a newer version, and stays as it is`,
    ),
    ...(isDetailed || changesAnything(report) ? dataLines(plan.data) : []),
    ...checkLines(plan.services),
    ...scheduleLines(plan.services),
    ...snapshotAdvice(plan, report.snapshot, changesAnything(report)),
    ...(isDetailed && fit && misfits.length === 0 ? ['All tasks fit.'] : misfits),
  ];
}

/** Maps each service's key to the services that wait for it directly. */
const waitersIn = memoized((all: readonly ServicePlan[]) => {
  const waiters = new Map<string, ServicePlan[]>(all.map(({ service }) => [service.key, []]));
  for (const each of all) for (const { key } of each.service.after) waiters.get(key)?.push(each);
  return waiters;
});

/** Returns the names of the service and of all that wait for it, directly or not. */
function dependentsOf(first: ServicePlan, all: readonly ServicePlan[]): string[] {
  const reached = new Set([first]);
  for (const { service } of reached) for (const other of waitersIn(all).get(service.key)!) reached.add(other);
  return [...reached].map(({ spec }) => spec.Name);
}

function consequencesIn({ plan, prunes, fit }: Report): Map<ServicePlan['service'], string[]> {
  const changes = plan.services.map(({ live, spec }) => ({ before: live?.Spec, after: spec }));
  const all = [...changes, ...(prunes ? plan.departed.map((before) => ({ before })) : [])];
  return new Map(
    plan.services.map((each, index) => {
      const stopsFirst = fit?.services.find(({ name }) => name === each.spec.Name)?.stopsFirst;
      const own = consequencesOf(each, plan.data, stopsFirst);
      if (isJob(each.spec) && mayChange(each))
        own.push(...jobWriterLines(each.spec, all, dependentsOf(each, plan.services)));
      return [each.service, [...own, ...takeoverConsequences(changes[index]!, all)]];
    }),
  );
}

function actionText({ action, service, spec, live, needsBuild, differences }: ServicePlan): string {
  const fields = differences.map(({ field }) => field);
  if (fields.length > fieldsShownMax)
    fields.splice(fieldsShownMax - 1, Infinity, `${fields.length - fieldsShownMax + 1} more`);
  const texts = {
    create: isJob(spec) ? 'create job' : 'create',
    update: `update (${fields.join(', ')})`,
    recreate: `remove and create again (${fields.join(', ')})`,
    retry: isJob(spec)
      ? 'run again, because its last run failed'
      : live?.isStopped
        ? 'start again, because an earlier deployment stopped it'
        : 'resume the paused update',
    unchanged: 'update if the image changes',
  } satisfies Record<ServicePlan['action'], string>;
  return `${needsBuild ? `build ${service.build?.title}; ` : ''}${texts[action]}`;
}

export function planDocument(report: Report): object {
  const { stack, plan, prunes, warnings, fit } = withoutSecrets(report);
  const consequences = consequencesIn(report);
  const payloads = (kind: string): object[] =>
    stack.payloads
      .filter((payload) => payload.kind === kind)
      .map(({ spec: { Data: _data, ...spec } }) => {
        const planned = plan.payloads.find(
          ({ payload }) => payload.kind === kind && payload.spec.Name === spec.Name,
        );
        return {
          name: spec.Name,
          action: planned ? (planned.live ? 'update' : 'create') : 'unchanged',
          spec,
        };
      });
  return {
    name: stack.name,
    hasChanges: changesAnything(report),
    services: plan.services.map(({ service, action, needsBuild, differences, spec }) => ({
      name: spec.Name,
      action,
      ...(needsBuild && { build: service.build?.title }),
      after: service.after.map(({ key }) => stack.services.find((each) => each.key === key)?.spec.Name),
      differences,
      consequences: consequences.get(service),
      check: checkTextOf(spec),
      spec,
    })),
    networks: stack.networks.map((network) => ({
      name: network.spec.Name,
      action: plan.networks.includes(network) ? 'create' : 'unchanged',
      spec: network.spec,
    })),
    secrets: payloads('secret'),
    configs: payloads('config'),
    leftovers: plan.leftovers.map(({ kind, name }) => ({ kind, name, action: prunes ? 'remove' : 'keep' })),
    data: plan.data,
    uncheckedImages: report.unchecked ?? [],
    fit,
    warnings,
  };
}

/** Hides the values of secrets, which may also appear in a variable, a command or a label. */
function withoutSecrets(report: Report): Report {
  const secrets = report.stack.payloads
    .filter(({ kind }) => kind === 'secret')
    .map(({ spec }) => Buffer.from(spec.Data, 'base64').toString())
    .concat(report.stack.secretValues)
    .map((secret) => secret.trim())
    .filter((secret) => secret !== '');
  const hide = (key: string, member: unknown): unknown =>
    typeof member === 'string' && !/^(Name|Image|Target|UID|GID|field|change)$/.test(key)
      ? isHookVariable(member)
        ? member.replace(/=.*/s, '=<hidden>')
        : secrets.reduce(withoutSecret, member)
      : member;
  const hidden = <T>(value: T): T => JSON.parse(JSON.stringify(value), hide) as T;
  const services = report.plan.services.map((each) => ({
    ...each,
    spec: hidden(each.spec),
    differences: hidden(each.differences),
  }));
  return { ...report, plan: { ...report.plan, services } };
}

/** A secret that is a plain word, such as "postgres", is hidden only as a whole value: otherwise it would garble paths and names. */
function withoutSecret(text: string, secret: string): string {
  if (!/^([a-z]{1,15}|\w{1,5})$/i.test(secret)) return text.replaceAll(secret, '<hidden>');
  return text.replace(new RegExp(`(?<=^|[=:"\\s])${secret}(?=$|[@"\\s])`, 'g'), '<hidden>');
}
