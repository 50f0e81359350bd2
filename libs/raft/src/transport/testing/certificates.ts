/** A test cluster's certificate authority, which issues credentials for its nodes. */
import type { ClusterId, NodeId } from '#libs/model';
import {
  checkCertificateRequest,
  createCertificateRequest,
  createRootCa,
  issueNodeCertificate,
  managerServerName,
  type NodeRole,
} from '#libs/pki';
import type { PeerCredentials } from '../grpc-transport.js';

export class TestCluster {
  readonly #ca: { certificatePem: string; keyPem: string };

  private constructor(
    readonly clusterId: string,
    ca: { certificatePem: string; keyPem: string },
  ) {
    this.#ca = ca;
  }

  static async create(clusterId = 'cluster'): Promise<TestCluster> {
    return new TestCluster(clusterId, await createRootCa({ nowMs: Date.now() }));
  }

  async credentials(nodeId: string, role: NodeRole = 'manager'): Promise<PeerCredentials> {
    const { keyPem, requestPem } = await createCertificateRequest();
    const certificatePem = await issueNodeCertificate({
      ca: this.#ca,
      request: await checkCertificateRequest(requestPem),
      identity: { nodeId: nodeId as NodeId, clusterId: this.clusterId as ClusterId, role },
      nowMs: Date.now(),
    });
    const rootCertificatePem = this.#ca.certificatePem;
    return {
      clusterId: this.clusterId,
      tls: { kind: 'mutual', certificatePem, keyPem, rootCertificatePem, serverName: managerServerName },
    };
  }
}
