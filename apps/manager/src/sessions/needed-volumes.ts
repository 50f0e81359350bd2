/** Decides which of a node's unused volumes a prune must keep. Pure. */
import type { ClusterView } from '#libs/model';
import { stackSnapshots } from '#libs/orchestrator';

/** A volume that is named after one task is never mounted by a later task. */
const perTask = /\{\{[^}]*\.Task\.(ID|Name)\b/;

/** The volumes that any revision of a service mounts. Revisions include the one that a rollback would restore. */
export function neededVolumes(
  view: Pick<ClusterView, 'revisions' | 'services'>,
  names: readonly string[],
): string[] {
  const sources = new Set<string>();
  for (const { serviceId, taskTemplate } of names.length > 0 ? view.revisions.all() : []) {
    const service = view.services.get(serviceId)?.spec.Name ?? '';
    for (const { Type = 'volume', Source = '' } of taskTemplate.ContainerSpec?.Mounts ?? [])
      if (Type === 'volume' && !perTask.test(Source))
        sources.add(Source.replaceAll(/\{\{\s*\.Service\.Name\s*\}\}/g, () => service));
  }
  const templates = [...sources].filter((source) => source.includes('{{'));
  return names.filter((name) => sources.has(name) || templates.some((each) => mayExpandTo(each, name)));
}

/** The copies that belong to the snapshots of deployments. */
export function snapshotVolumes(view: ClusterView, names: readonly string[]): string[] {
  const copies = [...stackSnapshots.rows(view).all()].flatMap((row) => row.copies);
  return names.filter((name) => copies.some((copy) => copy.name === name));
}

/**
 * Compares only the text before the first template action and after the last, so in case of doubt the volume is kept.
 */
function mayExpandTo(template: string, name: string): boolean {
  const start = template.slice(0, template.indexOf('{{')).trim();
  const end = template.slice(template.lastIndexOf('}}') + 2).trim();
  return name.startsWith(start) && name.endsWith(end);
}
