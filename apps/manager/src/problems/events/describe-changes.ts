/** Turns changes of the store into sentences. Every manager derives the same ones from the same log entry. Pure. */
import { isDeepStrictEqual } from 'node:util';
import {
  failureOf,
  isCommandRun,
  ownerStackOf,
  stackLabel,
  wantedReplicas,
  withoutExitCode,
  type AppliedChange,
  type ClusterView,
  type FeatureRow,
  type Node,
  type RowChange,
  type Service,
  type StoreEvent,
  type Task,
} from '#libs/model';
import { cronRuns, runsOf, type CronRun } from '#libs/orchestrator';
import { essence } from '../../objects/services/admission/scaled-spec.js';
import type { Deployment } from '../../releases/deployments/deployment-table.js';
import { describeDeployment } from '../../releases/deployments/describe-deployment.js';
import { failuresInRow } from '../../scheduling/cron/schedule-health.js';
import { crashOf } from '../health/observations/crashes.js';
import { describeRollback, type EventAlert } from './describe-rollback.js';
import { changedLabels, changedServiceParts, describeSetting } from './describe-settings.js';
import { describeVolumeWork } from './describe-volume-work.js';
import { byAuthor, shortened, type EventRecord } from './event-record.js';

export interface DescribedChange extends EventRecord {
  /** Set if the event is sent to alert destinations. */
  alert?: EventAlert;
}

type Described = Omit<DescribedChange, 'id' | 'atMs'>;
type Sentence = Pick<Described, 'level' | 'message' | 'alert' | 'author'>;

const messageLengthMax = 1_000;

const info = (message: string): Sentence => ({ level: 'info', message });
const bad = (message: string): Sentence => ({ level: 'problem', message });
const because = (reason: string | undefined): string => (reason ? `: ${reason.replace(/\.$/, '')}.` : '.');
const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** `view` is the state right after the log entry. */
export function describeChanges({ index, atMs, changes }: StoreEvent, view: ClusterView): DescribedChange[] {
  return changes.flatMap((change, position) =>
    [...describe(change, view), ...describeSetting(change, atMs)].map((each, part) => ({
      // A restored cluster reuses the log indexes that followed its backup, so the ID includes the time.
      id: `${atMs}-${index}-${position}-${part}`,
      atMs,
      ...(change.author && { author: change.author }),
      ...each,
      message: shortened(each.message, messageLengthMax),
    })),
  );
}

function describe(change: AppliedChange, view: ClusterView): Described[] {
  const by = byAuthor(change.author);
  switch (change.table) {
    case 'tasks':
      return ofTask(change, view);
    case 'services': {
      const { Name: name, Labels } = (change.after ?? change.before)!.spec;
      if (isCommandRun({ Labels })) return [];
      const subject = { kind: 'service', name, service: name, stack: ownerStackOf(Labels) };
      // The leader makes a deployment's changes, but stores the deployment's author in each new release.
      const { before, after } = change;
      const isRelease = after?.release?.number !== before?.release?.number;
      const author = (isRelease ? after?.release?.author : undefined) ?? change.author;
      const sentences = [...ofService(name, change, view, byAuthor(author))];
      return sentences.map((sentence) => ({ ...subject, ...(author && { author }), ...sentence }));
    }
    case 'nodes': {
      const name = (change.after ?? change.before)!.description.hostname || change.id;
      return [...ofNode(name, change, by)].map((sentence) => ({
        kind: 'node',
        name,
        node: name,
        ...sentence,
      }));
    }
    case 'networks':
    case 'secrets':
    case 'configs': {
      const labels = change.before && change.after && changedLabels(change.before.spec, change.after.spec);
      if (labels === '') return [];
      const { Name: name, Labels } = (change.after ?? change.before)!.spec;
      const kind = change.table.slice(0, -1);
      const sentence = labels
        ? info(`The labels of ${kind} ${name} were changed${by}.`)
        : info(`${capitalized(kind)} ${name} was ${change.after ? 'created' : 'removed'}${by}.`);
      return [{ kind, name, stack: Labels?.[stackLabel], ...sentence }];
    }
    case 'revisions':
    case 'clusters':
    case 'attachments':
      return [];
    default: {
      const [run] = cronRuns.changesIn({ changes: [change] });
      return run ? ofRun(run, view, by) : [...ofVolumeWork(change, view), ...ofFeatureRow(change, view, by)];
    }
  }
}

function* ofService(
  name: string,
  { before, after }: RowChange<Service>,
  view: ClusterView,
  by: string,
): Generator<Sentence> {
  if (after === undefined) return yield info(`Service ${name} was removed${by}.`);
  if (before === undefined) return yield info(`Service ${name} was created${by}.`);

  const status = after.updateStatus;
  const hasNewSpec = !isDeepStrictEqual(before.spec, after.spec);
  const isNewState = status?.state !== before.updateStatus?.state;
  const isNewRollout = isNewState || status?.startedAtMs !== before.updateStatus?.startedAtMs;
  const automatic = describeRollback(view, before, after);
  if (automatic) return yield automatic;
  // Match every rollback state, because a rollback with no task to replace completes in the entry that starts it.
  if (hasNewSpec && isNewRollout && status?.state.startsWith('rollback'))
    return yield info(`Service ${name} was rolled back${by}.`);
  const [from, to] = [wantedReplicas(before), wantedReplicas(after)];
  if (before.revisionId !== after.revisionId || (hasNewSpec && from === to)) {
    const image = imageOf(after) === imageOf(before) ? '' : ` to ${imageOf(after)}`;
    yield isRestart(before, after)
      ? info(`Service ${name} was restarted${by}.`)
      : info(
          `Service ${name} was updated${image}${by}${because(changedServiceParts(before.spec, after.spec))}`,
        );
  }
  if (from !== to && from !== undefined && to !== undefined) {
    const decision = after.scaleDecisions?.at(-1);
    const reason = isDeepStrictEqual(decision, before.scaleDecisions?.at(-1)) ? undefined : decision?.reason;
    yield info(`Service ${name} was scaled from ${from} to ${to}${by}${because(reason)}`);
  }
  const promoter = after.rollout?.promotedBy;
  if (promoter !== undefined && promoter !== before.rollout?.promotedBy)
    yield { ...info(`The new version of ${name} was promoted by ${promoter}.`), author: promoter };
  if (status === undefined) return;
  const rollout = after.rollouts?.at(-1);
  if (isNewState && status.state.endsWith('paused')) yield bad(`Service ${name}${because(status.message)}`);
  else if (isNewState && status.state === 'completed' && rollout?.state === 'failed')
    yield bad(`The update of ${name} has replaced its tasks, but failed${because(rollout.reason)}`);
  else if (isNewState && status.state.endsWith('completed'))
    yield info(`The ${status.state === 'completed' ? 'update' : 'rollback'} of ${name} is complete.`);
  else if (after.rollout && status.message !== before.updateStatus?.message)
    yield info(`Rollout of ${name}${because(status.message)}`);
}

function isRestart(before: Readonly<Service>, { spec }: Readonly<Service>): boolean {
  const { ForceUpdate } = spec.TaskTemplate;
  const restarted = { ...before.spec, TaskTemplate: { ...before.spec.TaskTemplate, ForceUpdate } };
  return (
    ForceUpdate !== before.spec.TaskTemplate.ForceUpdate &&
    isDeepStrictEqual(essence(restarted), essence(spec))
  );
}

function imageOf({ spec }: Readonly<Service>): string | undefined {
  return spec.TaskTemplate.ContainerSpec?.Image?.replace(/(sha256:\w{12})\w+/, '$1');
}

const availabilityVerbs = { active: 'activated', pause: 'paused', drain: 'drained' };

function* ofNode(name: string, { before, after }: RowChange<Node>, by: string): Generator<Sentence> {
  if (after === undefined) return yield info(`Node ${name} was removed from the cluster${by}.`);
  if (before === undefined) return yield info(`Node ${name} joined the cluster.`);
  const { state, stopping, message } = after.status;
  if (stopping && stopping !== before.status.stopping)
    yield info(`Node ${name} is ${stopping === 'reboot' ? 'rebooting' : 'shutting down'}.`);
  if (state === 'down' && before.status.state !== 'down')
    yield (stopping ? info : bad)(`Node ${name} went down${because(message)}`);
  if (state === 'ready' && before.status.state === 'down') yield info(`Node ${name} is back.`);
  for (const [helper, at] of Object.entries(after.description.hungHelpers ?? {}))
    if (at !== before.description.hungHelpers?.[helper])
      yield bad(`Node ${name} replaced its ${helper}, which had stopped answering.`);
  const { Availability, Role } = after.spec;
  if (Availability !== before.spec.Availability)
    yield info(`Node ${name} was ${availabilityVerbs[Availability]}${by}.`);
  if (Role !== before.spec.Role) yield info(`Node ${name} was made a ${Role}${by}.`);
  const [was, is] = [before, after].map(({ description }) => description.engine.version.split('+enxame.')[1]);
  if (was && is && was !== is) yield info(`Node ${name} now runs Enxame ${is}.`);
  const labels = changedLabels(before.spec, after.spec);
  if (labels) yield info(`The labels of node ${name} were changed${by}: ${labels}.`);
}

function ofTask({ before, after }: RowChange<Task>, view: ClusterView): Described[] {
  const failure = after && after.status.state !== before?.status.state && failureOf(after.status);
  const revision = failure && view.revisions.get(after.revisionId);
  if (!failure || !revision) return [];
  const { serviceName: name, serviceLabels } = revision;
  if (isCommandRun({ Labels: serviceLabels })) return [];
  const node = after.nodeId && view.nodes.get(after.nodeId)?.description.hostname;
  const reason = because(withoutExitCode(after.status.error ?? ''));
  const endings: Partial<Record<typeof failure.kind, string>> = {
    exit: `exited with code ${failure.exitCode}${reason}`,
    'out-of-memory': 'ran out of memory and was killed.',
    unhealthy: 'failed its health check and was stopped.',
  };
  const message = `A task of ${name}${node ? ` on ${node}` : ''} ${endings[failure.kind] ?? `failed${reason}`}`;
  const labels = view.services.get(after.serviceId)?.spec.Labels ?? serviceLabels;
  const crash = crashOf(view, after);
  return [
    {
      kind: 'task',
      name,
      service: name,
      stack: ownerStackOf(labels),
      node,
      ...bad(message),
      ...(crash && { crash }),
    },
  ];
}

function ofRun({ before, after: run }: RowChange<CronRun>, view: ClusterView, by: string): Described[] {
  if (run === undefined || run.state === before?.state) return [];
  const { service: name, state, reason } = run;
  const subject = { kind: 'job', name, ...ownerOf(name, view) };
  if (state !== 'failed') {
    const verbs = {
      running: by ? `was started${by}` : 'started',
      succeeded: 'succeeded',
      replaced: 'was replaced',
      skipped: 'was skipped',
    };
    return [{ ...subject, ...info(`A run of ${name} ${verbs[state]}${because(reason)}`) }];
  }
  if (run.isCancelled) return [{ ...subject, ...info(`A run of ${name} was ${reason}.`) }];
  // Alert only for the first failure in a row. After that the job is a lasting problem, which has its own alert.
  const isRepeat =
    failuresInRow(runsOf(view, run.serviceId).filter(({ number }) => number < run.number)).length > 0;
  const commands = [`enxame cron history ${name}`, `enxame logs ${name} --tail 50`];
  const alert = isRepeat ? undefined : { key: `failed-run/service/${name}`, commands };
  return [{ ...subject, ...bad(`A run of ${name} failed${because(reason)}`), alert }];
}

function ofVolumeWork(change: AppliedChange, view: ClusterView): Described[] {
  return describeVolumeWork(change, view).map(({ volume, service, message, error, alert }) => ({
    kind: 'volume',
    name: volume,
    ...ownerOf(service, view),
    ...(error === undefined && alert === undefined ? info : bad)(message),
    ...(alert && { alert }),
    ...(error && { details: [shortened(error, messageLengthMax)] }),
  }));
}

/**
 * Describes a row of any table that declares `events`. A type without its own wording gets a list of its attributes.
 */
function ofFeatureRow({ before, after }: RowChange<FeatureRow>, view: ClusterView, by: string): Described[] {
  const shown = (after ?? before)?.shownAs;
  if (!shown || (shown.isHistory && !after) || isDeepStrictEqual(before?.shownAs, after?.shownAs)) return [];
  const { name = '', service, ...facts } = shown.attributes;
  switch (shown.type) {
    case 'deployment':
      return describeDeployment({ before, after } as RowChange<Deployment>);
    case 'cron': {
      const verb = after ? `paused by ${facts['paused.by']}` : `resumed${by}`;
      if (view.serviceByName(name) === undefined) return [];
      return [{ kind: 'job', name, ...ownerOf(name, view), ...info(`The schedule of ${name} was ${verb}.`) }];
    }
    case 'gateway-failover': {
      const sentence = info(`Visitors are now sent to the gateways on ${facts['nodes']}.`);
      return facts['nodes'] ? [{ kind: 'gateway', name: 'failover', ...sentence }] : [];
    }
    case 'rebalance': {
      const { task, from, to, state, error, reason } = facts;
      const message = `Move of task ${task} from ${from} to ${to} (${state}${by && `, requested${by}`})${because(error ?? reason)}`;
      return [{ kind: 'rebalance', name, ...ownerOf(name, view), ...(error ? bad : info)(message) }];
    }
    case 'volume-location': {
      const { node, warning } = facts;
      const sentence = warning
        ? bad(`Volume ${name}${because(warning)}`)
        : info(`Volume ${name} is on ${node}.`);
      return after ? [{ kind: 'volume', name, node, ...ownerOf(service, view), ...sentence }] : [];
    }
    default: {
      const subject = `${capitalized(shown.type.replaceAll('-', ' '))} ${name}`;
      const listed = Object.entries(facts).map((fact) => fact.join(' '));
      const change = by && ` was ${before ? 'changed' : 'created'}${by}`;
      const message = after
        ? subject + change + because(listed.join(', ') || (by ? '' : 'created'))
        : `${subject} was removed${by}.`;
      const sentence = (after && (facts['error'] || facts['state'] === 'failed') ? bad : info)(message);
      return [{ kind: shown.type, name, ...ownerOf(service, view), ...sentence }];
    }
  }
}

function ownerOf(service: string | undefined, view: ClusterView): Pick<Described, 'service' | 'stack'> {
  return { service, stack: service && ownerStackOf(view.serviceByName(service)?.spec.Labels) };
}
