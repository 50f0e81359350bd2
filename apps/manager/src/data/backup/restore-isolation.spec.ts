import { managerFailureFile, restoredFile, type ClusterId, type NodeId } from '#libs/model';
import {
  checkCertificateRequest,
  createCertificateRequest,
  createRootCa,
  issueNodeCertificate,
} from '#libs/pki';
import { expect } from 'chai';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer, type Server } from 'node:tls';
import { mayBegin } from './restore-isolation.js';

describe('a manager that was restored from a backup', () => {
  const clusterId = 'cluster' as ClusterId;
  let stateDir: string;
  let server: Server;
  let address: string;

  before(async () => {
    const rootCa = await createRootCa({ nowMs: Date.now() });
    const { keyPem, requestPem } = await createCertificateRequest();
    const cert = await issueNodeCertificate({
      ca: rootCa,
      request: await checkCertificateRequest(requestPem),
      identity: { nodeId: 'node' as NodeId, clusterId, role: 'manager' },
      nowMs: Date.now(),
    });
    server = createServer({ key: keyPem, cert, ALPNProtocols: ['h2'] });
    server.on('tlsClientError', () => undefined);
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  });
  after(() => server.close());
  beforeEach(() => {
    stateDir = mkdtempSync(join(tmpdir(), 'enxame-apart-'));
  });
  afterEach(() => rmSync(stateDir, { recursive: true }));

  const config = () => ({ stateDir, managerSocket: join(stateDir, 'manager.sock') });
  const restoredWith = (content: object): void =>
    writeFileSync(join(stateDir, restoredFile), JSON.stringify(content));
  const start = (): Promise<boolean> => mayBegin(config(), () => undefined);

  it('starts at once if it was not restored', async () => {
    expect(await start()).to.equal(true);
  });

  it('stays isolated from a live cluster, even if that is unreachable later, and says why', async () => {
    restoredWith({ clusterId, managers: ['127.0.0.1:1', address] });
    expect(await start()).to.equal(false);
    expect(readFileSync(managerFailureFile(config()), 'utf8')).to.contain(
      `the manager at ${address} responded`,
    );
    rmSync(managerFailureFile(config()));
    const kept = JSON.parse(readFileSync(join(stateDir, restoredFile), 'utf8')) as object;
    restoredWith({ ...kept, managers: ['127.0.0.1:1'] });
    expect(await start()).to.equal(false);
  });

  it('takes over from a cluster that is gone, even if another cluster now has its addresses', async () => {
    restoredWith({ clusterId: 'another', managers: ['127.0.0.1:1', address] });
    expect(await start()).to.equal(true);
    expect(existsSync(join(stateDir, restoredFile))).to.equal(false);
  });
});
