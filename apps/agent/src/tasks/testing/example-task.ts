import type { Image } from '#libs/images';
import type { NetworkId, RevisionId, RevisionItem, ServiceId, TaskId, TaskItem } from '#libs/model';

export const revision: RevisionItem = {
  kind: 'revision',
  id: 'rev1' as RevisionId,
  serviceId: 'svc1' as ServiceId,
  serviceName: 'web',
  serviceLabels: {},
  taskTemplate: { ContainerSpec: { Image: 'demo:1', StopGracePeriod: 600e6 } },
};
export const image = { id: 'sha256:1', config: { Cmd: ['/serve'] } } as unknown as Image;

export function taskOf(desiredState: TaskItem['desiredState'], id = 't1'): TaskItem {
  return {
    kind: 'task',
    id: id as TaskId,
    serviceId: revision.serviceId,
    revisionId: revision.id,
    slot: 1,
    networks: [{ networkId: 'net1' as NetworkId, address: '10.1.1.5' }],
    desiredState,
  };
}
