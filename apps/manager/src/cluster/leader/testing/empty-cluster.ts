import type { ClusterId, ClusterView, NetworkId } from '#libs/model';
import { viewOf } from '#libs/store';

/** Returns a view of a cluster without nodes or services. `subnetSize` is the prefix length of its networks. */
export function emptyCluster(subnetSize: number): ClusterView {
  return viewOf({
    cluster: {
      id: 'cluster' as ClusterId,
      spec: {},
      joinTokens: { worker: '', manager: '' },
      rootCa: { certificatePem: '', keyPem: '' },
      addressPools: ['10.0.0.0/8'],
      subnetSize,
      dataPathPort: 4789,
    },
    networks: [{ id: 'ingress' as NetworkId, spec: { Name: 'ingress', Ingress: true }, blocks: {} }],
  });
}
