/** Turns the container paths of `enxame.backup.exclude` into paths inside volumes. Pure. */
import { settingsOf, type ClusterView, type Mount, type ServiceSpec } from '#libs/model';
import { servicesMounting } from '#libs/orchestrator';
import { posix } from 'node:path';

/** Undefined unless the path is below the mount point of a named volume. */
export function locate(
  spec: Readonly<ServiceSpec>,
  path: string,
): { source: string; inside: string } | undefined {
  const targetOf = ({ Target = '' }: Mount): string => posix.resolve('/', Target);
  const [mount] = (spec.TaskTemplate.ContainerSpec?.Mounts ?? [])
    .filter((each) => `${path}/`.startsWith(`${targetOf(each)}/`))
    .sort((a, b) => targetOf(b).length - targetOf(a).length);
  if (mount?.Type !== 'volume' || !mount.Source || targetOf(mount) === path) return undefined;
  const inside = posix.resolve(
    '/',
    mount.VolumeOptions?.Subpath ?? '',
    posix.relative(targetOf(mount), path),
  );
  return { source: mount.Source, inside: inside.slice(1) };
}

/** Services share a volume's backups, so a path is left out only if all that back the volume up agree. */
export function exclusionsOf(view: ClusterView, volume: string): string[] {
  const [first = [], ...others] = servicesMounting(view, volume)
    .filter(({ spec }) => settingsOf(spec).backup.schedule !== undefined)
    .map(({ spec }) =>
      (settingsOf(spec).backup.exclude ?? []).flatMap((path) => {
        const found = locate(spec, path);
        return found && isOnlySourceOf(spec, found.source, volume) ? found.inside : [];
      }),
    );
  return [...new Set(first)].filter((path) => others.every((list) => list.includes(path)));
}

/** False if the templates of several mounts could expand to the volume's name. Nothing is excluded in that case. */
function isOnlySourceOf(spec: Readonly<ServiceSpec>, source: string, volume: string): boolean {
  if (!source.includes('{{')) return source === volume;
  const mayGive = (template: string): boolean =>
    new RegExp(
      `^${template
        .split(/\{\{.*?\}\}/)
        .map((literal) => literal.replace(/\W/g, '\\$&'))
        .join('.*')}$`,
    ).test(volume);
  const sources = (spec.TaskTemplate.ContainerSpec?.Mounts ?? []).flatMap(
    ({ Type, Source }) => (Type === 'volume' && Source) || [],
  );
  return mayGive(source) && sources.every((each) => each === source || !mayGive(each));
}
