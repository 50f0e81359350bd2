/** Signs tokens as GitHub does for its jobs, and publishes its keys on a port of this machine. */
import { createRootCa, issueApiCertificate } from '#libs/pki';
import { SignJWT } from 'jose';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';

const newKey = () => ({ kid: randomUUID(), ...generateKeyPairSync('rsa', { modulusLength: 2_048 }) });

export class JobIssuer {
  url = '';
  caPem = '';
  #key = newKey();
  #server: Server | undefined;

  async start(address = '127.0.0.1'): Promise<this> {
    const ca = await createRootCa({ nowMs: Date.now() });
    const { keyPem, certificatePem } = await issueApiCertificate({ ca, names: [address], nowMs: Date.now() });
    this.#server = createServer({ key: keyPem, cert: certificatePem }, ({ url }, response) => {
      const { kid, publicKey } = this.#key;
      const keys = [{ ...publicKey.export({ format: 'jwk' }), kid, alg: 'RS256' }];
      const body = url === '/keys' ? { keys } : { issuer: this.url, jwks_uri: `${this.url}/keys` };
      response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    });
    await once(this.#server.listen(0, address), 'listening');
    this.url = `https://${address}:${(this.#server.address() as AddressInfo).port}`;
    this.caPem = ca.certificatePem;
    return this;
  }

  rotateKey(): void {
    this.#key = newKey();
  }

  /** By default, the token is that of a push to the main branch of repository 123. */
  sign(claims: Record<string, unknown>): Promise<string> {
    const job = { repository_id: '123', ref: 'refs/heads/main', event_name: 'push' };
    const exp = Math.floor(Date.now() / 1_000) + 300;
    return new SignJWT({ iss: this.url, jti: randomUUID(), exp, ...job, ...claims })
      .setProtectedHeader({ alg: 'RS256', kid: this.#key.kid })
      .sign(this.#key.privateKey);
  }

  close(): void {
    this.#server?.close().closeAllConnections();
  }
}
