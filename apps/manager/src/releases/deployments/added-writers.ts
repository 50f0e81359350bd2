/** Refuses a deployment that adds a writer to an exclusive volume. Pure. */
import { sharableDataOf, writes } from '#libs/compose/changes';
import { isJob, type ClusterView, type Service, type ServiceSpec } from '#libs/model';
import { stableVersion } from '#libs/orchestrator';
import { addedWriterError } from '../../objects/services/added-writer.js';
import { secondReplicaRule } from '../../objects/services/exclusive-volumes.js';
import { historyOf, type DeployedService, type Step } from './deployment-table.js';
import { reachedFrom } from './handover-order.js';

export function requireNoAddedWriter(
  view: ClusterView,
  stack: string,
  steps: readonly Step[],
  wanted: readonly DeployedService[],
): void {
  const own = steps.filter(({ stage }) => stage === 'services');
  const after = new Map(own.map(({ name, after: names = [] }) => [name, names]));
  const earlier = historyOf(view, stack).at(-1)?.content.services ?? [];
  for (const step of own) {
    const { name } = step;
    const spec = specIn(wanted, name)!;
    if (step.action === 'create' || step.action === 'recreate') requireOneReplica(view, spec);
    const written = sharableDataOf(spec).filter((data) => writes(spec, data.name));
    // A retry is judged like the first try, which may have failed before it came to this service.
    if (written.every((data) => writes(specIn(earlier, name), data.name))) continue;
    const nextOf = ({ id, spec: live }: Readonly<Service>): ServiceSpec | undefined => {
      const makesWay = steps.some(({ stage, objectId }) => stage === 'make-way' && objectId === id);
      // A service is stopped while a job runs that it waits for.
      const isHeld = step.isJob && reachedFrom(live.Name, after).has(name);
      return makesWay || isHeld ? undefined : (specIn(wanted, live.Name) ?? live);
    };
    const error = addedWriterError(view, spec, nextOf);
    if (error !== undefined) throw error;
  }
}

/** Another name or mode does not make a second replica safe, so a new service is judged like an update of the volume's writer. */
function requireOneReplica(view: ClusterView, spec: ServiceSpec): void {
  const data = sharableDataOf(spec);
  const owners = [...view.services.all()].filter(
    (other) =>
      (!isJob(other.spec) || other.spec.Name === spec.Name) &&
      sharableDataOf(other.spec).some(({ name }) => data.some((each) => each.name === name)),
  );
  const [before, another] = owners;
  if (before === undefined || another !== undefined || stableVersion(before) === undefined) return;
  for (const refusal of secondReplicaRule({ view, spec, before })) throw refusal;
}

const specIn = (services: readonly DeployedService[], name: string): ServiceSpec | undefined =>
  services.find(({ spec }) => spec.Name === name)?.spec;
