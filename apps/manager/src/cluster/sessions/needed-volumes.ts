/** Decides which of a node's unused volumes a prune must keep. Pure. */
import type { ClusterView } from '#libs/model';
import { stackSnapshots } from '#libs/orchestrator';
import { neededTemplates } from './needed-templates.js';

/** A volume that is named after one task is never mounted by a later task. */
const perTask = /\{\{[^}]*\.Task\.(ID|Name)\b/;
const anonymous = /^[0-9a-f]{64}$/;

/** The volumes that a service mounts, or would mount after any rollback or undo. */
export function neededVolumes(view: ClusterView, names: readonly string[]): string[] {
  const sources = new Set<string>();
  for (const { service, template } of names.length > 0 ? neededTemplates(view, 'all') : []) {
    for (const { Type = 'volume', Source = '' } of template.ContainerSpec?.Mounts ?? [])
      if (Type === 'volume' && !perTask.test(Source))
        sources.add(Source.replaceAll(/\{\{\s*\.Service\.Name\s*\}\}/g, () => service));
  }
  const templates = [...sources].filter((source) => source.includes('{{'));
  return names.filter(
    (name) =>
      sources.has(name) || (!anonymous.test(name) && templates.some((each) => mayExpandTo(each, name))),
  );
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
