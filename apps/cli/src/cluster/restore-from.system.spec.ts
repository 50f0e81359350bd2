import { useProxies } from '#libs/http';
import { joinCompanyNetwork, listenOnLoopback } from '#libs/http/testing';
import { createRecoveryKey } from '#libs/restic';
import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { restoreFrom } from './restore-from.js';

describe('a restore from a target', () => {
  it("reaches S3 through the proxy in the node's configuration, and trusts the machine's CA", async () => {
    const network = await joinCompanyNetwork();
    useProxies(undefined);
    const folder = mkdtempSync(join(tmpdir(), 'enxame-restore-from-'));
    const fileWith = (name: string, text: string): string => {
      writeFileSync(join(folder, name), text);
      return join(folder, name);
    };
    const emptyBucket = createServer(network.certificate, (_request, response) =>
      response.writeHead(404).end(),
    );
    try {
      const target = `s3:https://server.test:${await listenOnLoopback(emptyBucket)}/bucket`;
      const outcome = await restoreFrom(target, {
        drill: true,
        config: fileWith('config.json', JSON.stringify({ proxies: { 'https-proxy': network.proxyUrl() } })),
        credentials: fileWith('s3.env', 'AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b\n'),
        keyFile: fileWith('recovery.key', createRecoveryKey(randomBytes)),
      }).catch(String);
      expect(outcome).to.contain('there is no backup of a cluster');
      expect(network.tunnels).to.include('server.test');
    } finally {
      emptyBucket.close().closeAllConnections();
      network.leave();
      rmSync(folder, { recursive: true });
    }
  }).timeout(120_000);
});
