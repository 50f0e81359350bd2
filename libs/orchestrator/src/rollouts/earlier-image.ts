/**
 * A task without a digest runs whatever its tag means when the task starts. If the tag has moved, going back to an
 * earlier spec would run the very image that is being taken back, so the spec gets the digest of the image that ran. Pure.
 */
import {
  imageLabel,
  satisfiesConstraints,
  shownTaskSpec,
  stackLabel,
  type ClusterView,
  type Service,
  type ServiceSpec,
  type Task,
  type TaskImage,
  type TaskSpec,
} from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import { unconstrained, withDigest } from '../template.js';
import { specHistory } from './history.js';

export function unpinnedImageOf({ TaskTemplate }: ServiceSpec): string | undefined {
  const image = TaskTemplate.ContainerSpec?.Image;
  return image === undefined || /(^|@)sha(256|384|512):|^[0-9a-f]{64}$/.test(image) ? undefined : image;
}

export function tasksOf(view: ClusterView, { Name }: ServiceSpec): readonly Readonly<Task>[] {
  const live = view.serviceByName(Name);
  return live === undefined ? [] : view.tasksOfService(live.id);
}

/** True also if only the constraints differ and the task's node meets the spec's, because such a task is kept. */
export function isTaskOf(view: ClusterView, spec: ServiceSpec, task: Readonly<Task>): boolean {
  const node = view.nodes.get(task.nodeId ?? '');
  const fits = node !== undefined && satisfiesConstraints(node, spec.TaskTemplate.Placement?.Constraints);
  return hasTemplateOf(view, spec, task, fits ? unconstrained : undefined);
}

function hasTemplateOf(
  view: ClusterView,
  { TaskTemplate }: ServiceSpec,
  { revisionId }: Pick<Task, 'revisionId'>,
  compared = (template: TaskSpec): TaskSpec => template,
): boolean {
  const template = view.revisions.get(revisionId)?.taskTemplate;
  return (
    template !== undefined &&
    isDeepStrictEqual(shownTaskSpec(compared(template)), shownTaskSpec(compared(TaskTemplate)))
  );
}

/** True if the spec names the task's image, as the task's own template does or with the digest that it runs. */
export function runsImageOf(view: ClusterView, { TaskTemplate }: ServiceSpec, task: Readonly<Task>): boolean {
  const own = view.revisions.get(task.revisionId)?.taskTemplate.ContainerSpec?.Image;
  const pinned = `${own}@${task.status.container?.image?.digest}`;
  return [own, pinned].includes(TaskTemplate.ContainerSpec?.Image);
}

export function withImage(spec: ServiceSpec, { digest }: TaskImage): ServiceSpec {
  const TaskTemplate = withDigest(spec.TaskTemplate, digest);
  if (!spec.Labels?.[stackLabel]) return { ...spec, TaskTemplate };
  // Change the label too. A deployment that resolves no tags keeps the running digest while the label matches its file,
  // and could then never release the tag's next image.
  return {
    ...spec,
    TaskTemplate,
    Labels: { ...spec.Labels, [imageLabel]: TaskTemplate.ContainerSpec!.Image! },
  };
}

/** True if a task of the service shows that the spec's tag has meant another image since it meant `image`. */
export function hasTagMoved(view: ClusterView, spec: ServiceSpec, image: TaskImage): boolean {
  const all = tasksOf(view, spec).toSorted((a, b) => a.createdAtMs - b.createdAtMs);
  const tasks = all.slice(all.findIndex(({ status }) => status.container?.image?.id === image.id) + 1);
  // Nodes of different architectures run different images for one tag, so compare only where that cannot be the reason.
  const architectures = new Set(
    all.flatMap(({ nodeId = '' }) => view.nodes.get(nodeId)?.description.platform.architecture ?? []),
  );
  return (
    architectures.size === 1 &&
    tasks.some(({ revisionId, status }) => {
      const [name, digest] =
        view.revisions.get(revisionId)?.taskTemplate.ContainerSpec?.Image?.split('@') ?? [];
      if (name !== unpinnedImageOf(spec)) return false;
      return digest ? digest !== image.digest : (status.container?.image?.id ?? image.id) !== image.id;
    })
  );
}

/** For a service that goes back to `spec`: names the image that this spec ran, if its tag has moved. */
export function withEarlierImage(view: ClusterView, spec: ServiceSpec): ServiceSpec {
  const live = view.serviceByName(spec.Name);
  if (live === undefined || unpinnedImageOf(spec) === undefined || hasTemplateOf(view, spec, live))
    return spec;
  const tasks = tasksOf(view, spec)
    .filter((task) => task.status.container?.image && isTaskOf(view, spec, task))
    .sort((a, b) => a.createdAtMs - b.createdAtMs);
  // A task that was restarted since the update, or that crashed, may already have had the newer image.
  const updatedAtMs = view.revisions.get(live.revisionId)?.createdAtMs ?? Infinity;
  const earlier = tasks.filter(({ createdAtMs }) => createdAtMs <= updatedAtMs);
  const witness =
    earlier.findLast(({ status }) => ['running', 'shutdown', 'complete'].includes(status.state)) ?? tasks[0];
  const image = witness?.status.container?.image;
  return image && hasTagMoved(view, spec, image) ? withImage(spec, image) : spec;
}

/** Warns that a rollback has pinned the digest, so that rebuilding the tag and restarting no longer releases anything. */
export function keptDigestWarnings(
  view: ClusterView,
  service: Readonly<Service>,
  spec: ServiceSpec,
): string[] {
  const imageOf = ({ TaskTemplate }: ServiceSpec) => TaskTemplate.ContainerSpec?.Image;
  const [name, digest] = imageOf(spec)?.split('@') ?? [];
  if (digest === undefined || imageOf(spec) !== imageOf(service.spec) || hasTemplateOf(view, spec, service))
    return [];
  // Skip deployments, which rewrite this label and have found the digest by looking up the tag.
  if (spec.Labels?.[imageLabel] !== service.spec.Labels?.[imageLabel]) return [];
  const history = specHistory(view, service);
  const wasAdded = history.some(
    ({ restores, spec: pinned }) =>
      imageOf(pinned) === imageOf(spec) &&
      history.some((entry) => entry.number === restores && imageOf(entry.spec) === name),
  );
  return wasAdded
    ? [
        `the service keeps the earlier image of ${name}, to which a rollback returned. To run what the tag means now, add --image ${name}`,
      ]
    : [];
}
