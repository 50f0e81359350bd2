/** The fields of a spec that keep their current value when a service goes back. Every other field returns to its earlier value. */
import { isExclusive, type ServiceSpec } from '#libs/model';
import { hasWritableData } from '../task-data.js';
import { pinsVolumes } from '../volumes/pins.js';

/**
 * - `rollback`: `docker service rollback`, and the automatic rollback of an update, as in Swarm.
 * - `undo`: `enxame rollout undo` and `abort`.
 * - `stack-undo`: `enxame stack undo`.
 */
export type WayBack = 'rollback' | 'undo' | 'stack-undo';

interface KeptField {
  keptBy: readonly WayBack[];
  /** Whether `rollback` also keeps a value that was set while the update was unproven. */
  keepsNew: boolean;
  read(spec: Readonly<ServiceSpec>): unknown;
  copy(from: Readonly<ServiceSpec>, to: Readonly<ServiceSpec>): ServiceSpec;
}

/** Replicas of such a version would all write to the same directory. */
const isSoleWriter = (spec: Readonly<ServiceSpec>): boolean =>
  spec.Mode?.Replicated?.Replicas === 1 &&
  isExclusive(spec) &&
  pinsVolumes(spec) &&
  hasWritableData(spec.TaskTemplate);

export const keptFields: readonly KeptField[] = [
  // The number of replicas follows the load, not the version. A stack's undo restores it all the same, because the
  // stack's deployment set it.
  {
    keptBy: ['undo'],
    keepsNew: true,
    read: ({ Mode }) => Mode?.Replicated?.Replicas,
    copy: ({ Mode }, to) =>
      Mode?.Replicated === undefined || (isSoleWriter(to) && Mode.Replicated.Replicas !== 0)
        ? to
        : { ...to, Mode },
  },
  // In a stack's undo, restoring `ForceUpdate` would restart services that have not changed. When a single service goes
  // back, the user has asked for that restart.
  {
    keptBy: ['stack-undo'],
    keepsNew: false,
    read: ({ TaskTemplate }) => TaskTemplate.ForceUpdate,
    copy: ({ TaskTemplate: { ForceUpdate } }, to) =>
      ForceUpdate === to.TaskTemplate.ForceUpdate
        ? to
        : { ...to, TaskTemplate: { ...to.TaskTemplate, ForceUpdate } },
  },
];
