/** What `promote`, `abort` and `undo` do to a service, or why they cannot. Pure. */
import { findNetwork } from '#libs/docker-api';
import {
  bridgeNetwork,
  EnxameError,
  hostNetwork,
  type Change,
  type ClusterView,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import {
  isOnTrial,
  lastGoodEntry,
  specHistory,
  withKeptLabelsOf,
  withScaleOf,
  type HistoryEntry,
} from '#libs/orchestrator';
import type { Restoration } from '../services/service-changes.js';

export function promotion(service: Readonly<Service>, promotedBy: string): Change {
  const { id, version, rollout, revisionId, spec } = service;
  if (rollout?.revisionId !== revisionId || !isOnTrial(service))
    throw refusal(`service ${spec.Name} has no canary or blue-green rollout to promote`);
  const fields = { rollout: { ...rollout, promotedBy } };
  return { op: 'patch', table: 'services', id, ifVersion: version, fields };
}

export function abortTarget(view: ClusterView, service: Readonly<Service>): Restoration {
  const { spec, previousSpec, previousRevisionId, revisionId, updateStatus } = service;
  const history = specHistory(view, service);
  const state = updateStatus?.state;
  const isUnfinished =
    state === undefined ? history.at(-1)!.outcome === 'in-progress' : ['updating', 'paused'].includes(state);
  if (!isUnfinished) {
    throw refusal(
      `service ${spec.Name} has no update to abort. To go back to an earlier revision, run "enxame rollout undo ${spec.Name}"`,
    );
  }
  // Scaling during an ordinary update has overwritten the previous spec.
  const earlier = previousRevisionId === revisionId ? undefined : previousSpec;
  return { spec: restored(spec, earlier ?? lastGood(spec.Name, history).spec), action: 'aborted' };
}

export function undoTarget(view: ClusterView, service: Readonly<Service>, to?: number): Restoration {
  const name = service.spec.Name;
  const history = specHistory(view, service);
  const entry = to === undefined ? lastGood(name, history) : history.find(({ number }) => number === to);
  if (entry === undefined) {
    const numbers = history.map(({ number }) => number).join(', ');
    throw new EnxameError(
      'not-found',
      `service ${name} has no revision ${to} in its history. Available revisions: ${numbers}`,
    );
  }
  if (entry === history.at(-1))
    throw refusal(`nothing to undo: revision ${to} is the current revision of service ${name}`);
  for (const { Target = '' } of entry.spec.TaskTemplate.Networks ?? []) {
    if (Target !== hostNetwork && Target !== bridgeNetwork && findNetwork(view, Target) === undefined)
      throw refusal(`revision ${entry.number} of service ${name} uses network ${Target}, which was removed`);
  }
  return { spec: restored(service.spec, entry.spec), action: 'undone' };
}

function restored(current: ServiceSpec, earlier: ServiceSpec): ServiceSpec {
  return withScaleOf(current, withKeptLabelsOf(current, earlier));
}

function lastGood(name: string, history: readonly HistoryEntry[]): HistoryEntry {
  const entry = lastGoodEntry(history);
  if (entry !== undefined) return entry;
  throw refusal(
    `service ${name} has no earlier revision that succeeded. See "enxame rollout history ${name}"`,
  );
}

function refusal(message: string): EnxameError {
  return new EnxameError('failed-precondition', message);
}
