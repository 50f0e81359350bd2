/** Finds the images that services would lose with a node, because no registry and no other node has them. */
import { EnxameError, isJob, type ClusterView, type Node, type Service } from '#libs/model';
import { isScheduled, runs } from '#libs/orchestrator';
import { Field } from '../../api/routing/index.js';
import { findImageCopies, type ImageSearch } from '../../api/engine/image-copies.js';
import { startsItself } from './node-plan.js';

export class LastImageDto {
  @Field('string') service!: string;
  @Field('string') image!: string;
  @Field('boolean', { description: 'The service starts on a schedule or on demand' }) startsItself!: boolean;
}

export class LastImageListDto {
  @Field([LastImageDto]) images!: LastImageDto[];
}

export async function lastImagesOn(search: ImageSearch, node: Readonly<Node>): Promise<LastImageDto[]> {
  const { view } = search;
  const uses = [...view.services.all()]
    .filter((service) => !takesImagesAlong(view, service, node))
    .flatMap((service) => imagesOf(view, service).map((image) => ({ service, image })));
  if (uses.length === 0) return [];
  const { copies, silentNodes } = await findImageCopies(search, [...new Set(uses.map(({ image }) => image))]);
  if (silentNodes.some(({ id }) => id === node.id))
    throw new EnxameError('unavailable', `node ${node.description.hostname} did not say which images it has`);
  return uses.flatMap(({ service, image }) => {
    const [used, ...others] = copies.get(image) ?? [];
    if (used?.node.id !== node.id || used.isInRegistry) return [];
    if (others.some(({ digest }) => digest === used.digest)) return [];
    return { service: service.spec.Name, image, startsItself: startsItself(view, service) };
  });
}

/** True if a drain replaces a task of the service, whose successor then fetches the images. */
function takesImagesAlong(view: ClusterView, service: Readonly<Service>, node: Readonly<Node>): boolean {
  if (isJob(service.spec) || isScheduled(view, service) || service.spec.Mode?.Global) return false;
  return view.tasksOfService(service.id).some((task) => task.nodeId === node.id && runs(task));
}

function imagesOf(view: ClusterView, { revisionId }: Readonly<Service>): string[] {
  const container = view.revisions.get(revisionId)?.taskTemplate.ContainerSpec;
  if (container === undefined) return [];
  const mounted = container.Mounts?.flatMap(({ Type, Source }) => (Type === 'image' && Source ? Source : []));
  return [container.Image, ...(mounted ?? [])];
}
