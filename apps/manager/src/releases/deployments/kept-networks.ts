/**
 * A service that moves to another network before its dependents do would be out of their reach meanwhile. So it is on
 * both networks until all services are up, and is then updated once more. Pure.
 */
import { settingsOf, stackLabel, type ClusterView, type ServiceSpec } from '#libs/model';
import { dependenciesOf, exitsOnPurpose, findDependency } from '#libs/orchestrator';
import { hasCompletedBefore, type Deployment, type Step } from './deployment-table.js';
import { markDeployed, plainly, writeService } from './service-steps.js';
import { runsOnce, servicesOf } from './stack-content.js';
import { networksOf, sharesNetwork, hasStoppingUser } from './step-waits.js';
import { attempt, type Transaction } from './transaction.js';

export const keptNetworksWarning =
  'it stays on its old network too until all services are up, and its tasks are then replaced once more';

const withNetworks = (spec: ServiceSpec, Networks: ReturnType<typeof networksOf>): ServiceSpec => ({
  ...spec,
  TaskTemplate: { ...spec.TaskTemplate, Networks },
});

const uses = (view: ClusterView, caller: ServiceSpec, spec: ServiceSpec): boolean =>
  !runsOnce(view, caller) &&
  dependenciesOf(caller).some(({ name }) => findDependency(view, caller, name)?.spec.Name === spec.Name);

/** Undefined if the service need not or cannot stay on a network. */
export function withOldNetworks(
  view: ClusterView,
  { content }: Pick<Deployment, 'content'>,
  spec: ServiceSpec,
): ServiceSpec | undefined {
  const live = view.serviceByName(spec.Name)?.spec;
  // Skip services for which a second update would run a program again, or need a second promotion.
  if (
    live === undefined ||
    runsOnce(view, spec) ||
    (spec.TaskTemplate.RestartPolicy ? exitsOnPurpose(spec) : hasCompletedBefore(view, live)) ||
    settingsOf(spec).rollout.promote === 'manual'
  )
    return undefined;
  const isIn = (networks: ReturnType<typeof networksOf>) => (network: { Target?: string | undefined }) =>
    networks.some(({ Target }) => Target === network.Target);
  if (networksOf(live).every(isIn(networksOf(spec)))) return undefined;
  // The networks of both versions. Only on those can a caller reach both the old tasks and the new ones.
  const lasting = withNetworks(spec, networksOf(spec).filter(isIn(networksOf(live))));
  const stranded = content.services.flatMap(({ spec: next, after }) => {
    const caller = view.serviceByName(next.Name)?.spec;
    const needs = after.some(({ name }) => name === spec.Name);
    const follows = needs && next.Name !== spec.Name && !runsOnce(view, next) && sharesNetwork(next, spec);
    return caller && follows && !sharesNetwork(caller, lasting) ? networksOf(caller) : [];
  });
  // A caller that is renamed or pruned serves until the end, and never follows.
  const leaving = servicesOf(view, spec.Labels?.[stackLabel] ?? '').flatMap(({ spec: caller }) => {
    const stays = content.services.some((each) => each.spec.Name === caller.Name);
    return stays || sharesNetwork(caller, lasting) || !uses(view, caller, live) ? [] : networksOf(caller);
  });
  const kept = networksOf(live).filter(isIn([...stranded, ...leaving]));
  const both = [...networksOf(spec), ...kept];
  // The plan of an undo may name a network that it has yet to create.
  const isLocal = ({ Target = '' }): boolean =>
    (view.networks.get(Target)?.spec.Driver ?? 'overlay') !== 'overlay';
  return kept.length > 0 && !both.some(isLocal) ? withNetworks(spec, both) : undefined;
}

/** The index of the step that may leave its old networks now, or -1. Callers that are pruned or replaced must have exited first. */
export function nextToLeave(view: ClusterView, steps: readonly Step[]): number {
  const index = steps.findLastIndex(({ keepsNetworks }) => keepsNetworks);
  const live = view.services.get(steps[index]?.objectId ?? '');
  if (live === undefined) return index;
  const hasPrunedCaller = steps.some(({ stage, state, objectId = '' }) => {
    const caller = stage === 'prune' && state === 'queued' ? view.services.get(objectId) : undefined;
    return caller !== undefined && uses(view, caller.spec, live.spec);
  });
  const others = steps.filter((_, at) => at !== index);
  return hasPrunedCaller || hasStoppingUser(view, steps[index]!, others) ? -1 : index;
}

export function leaveOldNetworks(
  transaction: Transaction,
  { kind, content, allowsErrors }: Readonly<Deployment>,
  { keepsNetworks: _keepsNetworks, ...step }: Step,
): Step {
  const { view } = transaction;
  const refused = (why: string): Step => ({
    ...step,
    state: 'refused',
    text: `cannot leave its old network: ${why}`,
    isOverridden: true,
  });
  const live = view.services.get(step.objectId ?? '');
  if (live === undefined || step.isOverridden) return refused('it was changed by somebody else');
  const service = content.services.find(({ spec }) => spec.Name === step.name)!;
  const spec = withNetworks(live.spec, networksOf(service.spec));
  return attempt(
    transaction,
    (draft) => {
      const { rolloutId } = writeService(draft, kind, { ...service, spec });
      markDeployed(draft, step.name, { allowsErrors });
      const warnings = step.warnings?.filter((each) => each !== keptNetworksWarning);
      return { ...step, state: 'running', text: 'leaving its old network', rolloutId, warnings };
    },
    (error) => refused(plainly(error)),
  );
}
