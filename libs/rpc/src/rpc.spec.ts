import { EnxameError } from '#libs/model';
import {
  createCertificateRequest,
  checkCertificateRequest,
  createRootCa,
  issueNodeCertificate,
} from '#libs/pki';
import type { sendUnaryData, ServerUnaryCall } from '@grpc/grpc-js';
import type { ClusterId, NodeId } from '#libs/model';
import { expect } from 'chai';
import {
  ca as caRpc,
  callerOf,
  callUnary,
  createRpcClient,
  fromServiceError,
  RpcServer,
  toServiceError,
  type ClientTls,
} from './index.js';

const nowMs = Date.now();

async function certificateFor(
  ca: { certificatePem: string; keyPem: string },
  nodeId: string,
  role: 'manager' | 'worker',
  daysAgo = 0,
) {
  const { keyPem, requestPem } = await createCertificateRequest();
  const certificatePem = await issueNodeCertificate({
    ca,
    request: await checkCertificateRequest(requestPem),
    identity: { nodeId: nodeId as NodeId, clusterId: 'cluster' as ClusterId, role },
    nowMs: nowMs - daysAgo * 24 * 3_600_000,
  });
  return { keyPem, certificatePem, rootCertificatePem: ca.certificatePem };
}

describe('rpc', () => {
  let server: RpcServer;
  let target: string;
  let ownCa: { certificatePem: string; keyPem: string };
  let foreignCa: { certificatePem: string; keyPem: string };

  before(async () => {
    ownCa = await createRootCa({ nowMs });
    foreignCa = await createRootCa({ nowMs });
    server = new RpcServer({
      tls: await certificateFor(ownCa, 'leader', 'manager'),
      services: [
        {
          definition: caRpc.CertificateAuthorityService,
          implementation: {
            // Returns the caller's identity.
            getRootCertificate: (
              call: ServerUnaryCall<caRpc.RootCertificateRequest, caRpc.RootCertificateReply>,
              done: sendUnaryData<caRpc.RootCertificateReply>,
            ) => done(null, { rootCertificatePem: JSON.stringify(callerOf(call) ?? null) }),
            issueCertificate: (
              _call: ServerUnaryCall<caRpc.IssueRequest, caRpc.IssueReply>,
              done: sendUnaryData<caRpc.IssueReply>,
            ) => done(toServiceError(new EnxameError('version-mismatch', 'update out of sequence'))),
          },
        },
      ],
    });
    target = `127.0.0.1:${await server.listen({ host: '127.0.0.1', port: 0 })}`;
  });

  after(() => server.close());

  async function callerSeen(tls: ClientTls): Promise<unknown> {
    const client = createRpcClient(caRpc.CertificateAuthorityClient, target, tls);
    try {
      const reply = await callUnary<caRpc.RootCertificateRequest, caRpc.RootCertificateReply>(
        client.getRootCertificate.bind(client),
        {},
        { timeoutMs: 5000 },
      );
      return JSON.parse(reply.rootCertificatePem);
    } catch (error) {
      return error;
    } finally {
      client.close();
    }
  }

  it('serves callers with and without a certificate on one port, and knows which', async () => {
    const serverName = 'swarm-manager';
    const worker = await certificateFor(ownCa, 'worker1', 'worker');
    expect(await callerSeen({ kind: 'mutual', ...worker, serverName })).to.deep.equal({
      O: 'cluster',
      OU: 'swarm-worker',
      CN: 'worker1',
    });
    expect(await callerSeen({ kind: 'unverified' })).to.equal(null);
    expect(
      await callerSeen({ kind: 'server-only', rootCertificatePem: ownCa.certificatePem, serverName }),
    ).to.equal(null);
  });

  it('refuses a certificate of another cluster on either side, and a wrong server name', async () => {
    const serverName = 'swarm-manager';
    const foreign = await certificateFor(foreignCa, 'worker1', 'worker');
    const old = await certificateFor(ownCa, 'worker1', 'worker', 100);
    const { certificatePem: rootCertificatePem } = ownCa;
    const refused: [ClientTls, code: string, words: RegExp][] = [
      [
        { kind: 'mutual', ...foreign, rootCertificatePem, serverName },
        'unauthorized',
        /not signed by this cluster's root/,
      ],
      [{ kind: 'mutual', ...old, serverName }, 'unauthorized', /certificate rejected: it has expired/],
      [{ kind: 'server-only', rootCertificatePem: foreignCa.certificatePem, serverName }, 'unavailable', /./],
      [{ kind: 'server-only', rootCertificatePem, serverName: 'swarm-worker' }, 'unavailable', /./],
    ];
    for (const [tls, code, words] of refused) {
      const error = await callerSeen(tls);
      expect(error, String(words)).to.be.instanceOf(EnxameError).with.property('code', code);
      expect(error).to.have.property('message').that.matches(words);
    }
  });

  it('transmits an error with its code and message', async () => {
    const client = createRpcClient(caRpc.CertificateAuthorityClient, target, { kind: 'unverified' });
    const error = await callUnary<caRpc.IssueRequest, caRpc.IssueReply>(
      client.issueCertificate.bind(client),
      {
        requestPem: '',
        joinToken: '',
        hostname: '',
        address: '',
        availability: '',
        linkKey: '',
        enginePort: 0,
        features: [],
        earlyCertificatePem: '',
      },
      { timeoutMs: 5000 },
    ).catch((reason: unknown) => reason);
    client.close();
    expect(error).to.be.instanceOf(EnxameError).with.property('code', 'version-mismatch');
    expect(error).to.have.property('message', 'update out of sequence');
  });

  it("reports why the connection failed, without the gRPC library's surrounding text", () => {
    const refused = 'connect ECONNREFUSED 10.0.0.1:2377';
    const alert =
      'C06A:error:0A000460:SSL routines:ssl3_read_bytes:tlsv1 alert no application protocol:a.c:1:';
    const wordsOf = (reason: string): string =>
      fromServiceError({
        code: 14,
        details: `No connection established. Last error: Error: ${reason}. Resolution note: `,
      }).message;
    const timed = `${refused} (2026-12-19T18:32:04.647Z)`;
    expect([refused, timed, `${alert}SSL alert number 120\n`].map(wordsOf)).to.deep.equal([
      refused,
      refused,
      'TLS: tlsv1 alert no application protocol',
    ]);
    expect(wordsOf('null')).to.contain('No connection established');
    const late = {
      code: 4,
      details: 'Deadline exceeded after 10.016s,name resolution: 0.001s,Waiting for LB pick',
    };
    expect(fromServiceError(late).message).to.equal('no answer within 10 s');
  });
});
