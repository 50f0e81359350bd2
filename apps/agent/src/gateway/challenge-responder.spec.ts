import type { ChallengeItem } from '#libs/model';
import { createChallengeCertificate } from '#libs/pki';
import { expect } from 'chai';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import type { AddressInfo, Server } from 'node:net';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import { ChallengeResponder } from './challenge-responder.js';

describe('the responder to ACME challenges', () => {
  const kind = 'certificates/challenge';
  const items = new Map<string, ChallengeItem>();
  const responder = new ChallengeResponder(() => items);
  const addressOf = (server: Server) => ({ host: '127.0.0.1', port: (server.address() as AddressInfo).port });

  before(async () => {
    const pem = await createChallengeCertificate({
      name: 'b.test',
      keyAuthorization: 'b.key',
      nowMs: Date.now(),
    });
    items.set('a.test', { kind, id: 'a.test', type: 'http-01', token: 'a', keyAuthorization: 'a.key' });
    items.set('b.test', { kind, id: 'b.test', type: 'tls-alpn-01', pem });
    for (const server of [responder.http, responder.tls])
      await once(server.listen(0, '127.0.0.1'), 'listening');
  });
  after(() => {
    responder.http.close();
    responder.tls.close();
  });

  it('answers HTTP-01 only for the host and token of a challenge', async () => {
    const ask = async (host: string, token: string): Promise<string | number | undefined> => {
      const path = `/.well-known/acme-challenge/${token}`;
      const request = get({ ...addressOf(responder.http), path, headers: { host } });
      const [response] = (await once(request, 'response')) as [IncomingMessage];
      const body = await text(response);
      return response.statusCode === 200 ? body : response.statusCode;
    };
    const answers = [ask('a.test', 'a'), ask('A.test.:80', 'a'), ask('a.test', 'b'), ask('b.test', 'a')];
    expect(await Promise.all(answers)).to.deep.equal(['a.key', 'a.key', 404, 404]);
  });

  it('answers TLS-ALPN-01 only for the name of a challenge', async () => {
    const handshake = async (servername: string): Promise<Buffer | undefined> => {
      const options = { servername, ALPNProtocols: ['acme-tls/1'], rejectUnauthorized: false };
      const socket = connect({ ...addressOf(responder.tls), ...options });
      const certificate = await once(socket, 'secureConnect').then(
        () => socket.getPeerCertificate().raw,
        () => undefined,
      );
      socket.destroy();
      return certificate;
    };
    const digest = createHash('sha256').update('b.key').digest();
    expect((await handshake('b.test'))?.includes(digest)).to.equal(true);
    expect(await handshake('a.test')).to.equal(undefined);
  });
});
