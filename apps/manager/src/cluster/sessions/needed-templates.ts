/** The task templates that run now, or that a rollback or an undo may bring back. A prune keeps what they refer to. Pure. */
import { stackLabel, type ClusterView, type ServiceSpec, type TaskSpec } from '#libs/model';
import { lastGoodEntry, specHistory, withEarlierImage } from '#libs/orchestrator';
import {
  historyOf,
  isOpen,
  latestDeployments,
  pinnedSpecOf,
  type Deployment,
} from '../../releases/deployments/deployment-table.js';

/**
 * `next` covers what a plain `undo` returns to, and `all` also what `--to` can name. Old images are what fills a
 * disk, so a prune or a full disk spares them only for the next undo.
 */
export type Reach = 'next' | 'all';

export function neededTemplates(view: ClusterView, reach: Reach): { service: string; template: TaskSpec }[] {
  const specs = [...specsOfServices(view, reach), ...specsOfStacks(view, reach)];
  return [
    ...[...view.revisions.all()].map(({ serviceId, taskTemplate }) => ({
      service: view.services.get(serviceId)?.spec.Name ?? '',
      template: taskTemplate,
    })),
    ...specs.map(({ Name, TaskTemplate }) => ({ service: Name, template: TaskTemplate })),
  ];
}

function* specsOfServices(view: ClusterView, reach: Reach): Iterable<ServiceSpec> {
  for (const service of view.services.all()) {
    if (service.previousSpec === undefined) continue;
    yield withEarlierImage(view, service.previousSpec);
    const history = specHistory(view, service);
    const ranOtherImage = (spec: ServiceSpec): boolean => withEarlierImage(view, spec) !== spec;
    for (const entry of reach === 'all' ? history : [lastGoodEntry(history, ranOtherImage)])
      if (entry) yield* new Set([entry.spec, withEarlierImage(view, entry.spec)]);
  }
}

function* specsOfStacks(view: ClusterView, reach: Reach): Iterable<ServiceSpec> {
  const present = new Set(
    [...view.services.all(), ...view.networks.all()].map(({ spec }) => spec.Labels?.[stackLabel]),
  );
  for (const latest of latestDeployments(view)) {
    // Skip a removed stack. Its history outlives `docker stack rm` by a minute or two, but a prune right after the
    // removal should keep nothing for it.
    if (latest.state === 'succeeded' && !present.has(latest.stack)) continue;
    const succeeded = historyOf(view, latest.stack).filter(({ state }) => state === 'succeeded');
    const lastTwo = [...new Set(succeeded.toReversed().map(imagesKeyOf))].slice(0, 2);
    const targets = succeeded.filter((row) => reach === 'all' || lastTwo.includes(imagesKeyOf(row)));
    for (const { content } of isOpen(latest) ? [...targets, latest] : targets)
      yield* content.services.map(pinnedSpecOf);
  }
}

function imagesKeyOf({ content }: Readonly<Deployment>): string {
  return content.services
    .map((service) => pinnedSpecOf(service).TaskTemplate.ContainerSpec?.Image)
    .sort()
    .join();
}
