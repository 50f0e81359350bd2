/** Refuses a deployment that adds a writer to an exclusive volume. Pure. */
import { sharableDataOf } from '#libs/compose/changes';
import type { ClusterView } from '#libs/model';
import { activeSpecs, addedWriterError } from '../../objects/services/added-writer.js';
import type { DeployedService, Step } from './deployment-table.js';
import { reachedFrom } from './handover-order.js';

export function requireNoAddedWriter(
  view: ClusterView,
  steps: readonly Step[],
  wanted: readonly DeployedService[],
): void {
  const own = steps.filter(({ stage }) => stage === 'services');
  const after = new Map(own.map(({ name, after: names = [] }) => [name, names]));
  const specs = new Map(activeSpecs(view).map((spec) => [spec.Name, spec]));
  for (const { stage, kind, name } of steps)
    if (stage === 'make-way' && kind === 'service') specs.delete(name);
  for (const { spec } of wanted) specs.set(spec.Name, spec);
  const writers = [...specs.values()].filter((spec) => sharableDataOf(spec).length > 0);
  for (const { name, isJob } of own) {
    const spec = specs.get(name)!;
    if (!writers.includes(spec)) continue;
    // Ignore the services that wait for this job, because they are stopped while it runs.
    const others = isJob ? writers.filter(({ Name }) => !reachedFrom(Name, after).has(name)) : writers;
    const error = addedWriterError(view, spec, others);
    if (error !== undefined) throw error;
  }
}
