/** What the services of a standby write to beside its volumes, and would find empty or different on its node. Pure. */
import type { ClusterView, Service, TaskId } from '#libs/model';
import { dataMountsOf, systemPaths, usesAnonymousVolumes } from '#libs/orchestrator';

function writtenPathsOf(view: ClusterView, { revisionId }: Readonly<Service>): string[] {
  return dataMountsOf(view, { id: '' as TaskId, revisionId, slot: 1 }).flatMap(({ key, isWritable }) => {
    const path = key.slice('bind:'.length);
    return isWritable && key.startsWith('bind:') && !systemPaths.test(path) ? path.slice(0, -1) || '/' : [];
  });
}

/** Leaves out anonymous volumes for a handover, which takes them along. */
export function uncopiedDataOf(view: ClusterView, service: Readonly<Service>, isHandover = false): string[] {
  const { Name } = service.spec;
  return [
    ...(!isHandover && usesAnonymousVolumes(view, service.id) ? [`the anonymous volumes of ${Name}`] : []),
    ...writtenPathsOf(view, service).map((path) => `the files of ${Name} in the host path ${path}`),
  ];
}
