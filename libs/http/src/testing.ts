/**
 * Simulates a corporate network in this process: a CA that the machine trusts, and a proxy that is the only way to
 * reach `*.test`.
 */
import { createRootCa, issueApiCertificate } from '#libs/pki';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { connect, type AddressInfo, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { useProxies } from './outside.js';

export async function listenOnLoopback(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

export type CompanyNetwork = Awaited<ReturnType<typeof joinCompanyNetwork>>;

export async function joinCompanyNetwork(scheme: 'http' | 'https' = 'http') {
  const nowMs = Date.now();
  const ca = await createRootCa({ nowMs, name: 'Company' });
  const { keyPem, certificatePem } = await issueApiCertificate({
    ca,
    names: ['server.test', '127.0.0.1'],
    nowMs,
  });
  const certificate = { key: keyPem, cert: certificatePem };
  const folder = mkdtempSync(join(tmpdir(), 'enxame-company-'));
  const before = process.env['SSL_CERT_FILE'];
  writeFileSync((process.env['SSL_CERT_FILE'] = join(folder, 'ca.pem')), ca.certificatePem);
  const tunnels: string[] = [];
  const proxy = scheme === 'http' ? createServer() : createTlsServer(certificate);
  proxy.on('connect', ({ url = '', headers }, client) => {
    const [host = '', port] = url.split(':');
    client.on('error', () => undefined);
    if (headers['proxy-authorization'] !== `Basic ${btoa('ana:p@ss')}`)
      return void client.end('HTTP/1.1 407 Who\r\n\r\n');
    tunnels.push(host);
    client.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(client, connect(Number(port), '127.0.0.1'), client, () => undefined);
  });
  const address = `127.0.0.1:${await listenOnLoopback(proxy)}`;
  const proxyUrl = (login = 'ana:p%40ss'): string => `${scheme}://${login}@${address}`;
  const useLogin = (login?: string): void => useProxies({ httpsProxy: proxyUrl(login), noProxy: ',' });
  useLogin();
  return {
    ca,
    /** For `server.test` and 127.0.0.1. */
    certificate,
    /** The hosts that the proxy has connected to. */
    tunnels,
    proxyUrl,
    useLogin,
    leave(): void {
      useProxies(undefined);
      if (before === undefined) delete process.env['SSL_CERT_FILE'];
      else process.env['SSL_CERT_FILE'] = before;
      proxy.close();
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
