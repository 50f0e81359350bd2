import { joinCompanyNetwork, listenOnLoopback } from '#libs/http/testing';
import { describeError } from '#libs/model';
import { createRootCa, ExternalSigner } from '#libs/pki';
import { expect } from 'chai';
import { createServer } from 'node:https';
import { exchange } from './exchange.js';

describe('requests to an ACME CA and to an external CA', () => {
  it("use the machine's proxy, and trust its CAs only if they were given no root", async () => {
    const network = await joinCompanyNetwork();
    const server = createServer(network.certificate, (_request, response) => response.end('{}'));
    try {
      const url = `https://server.test:${await listenOnLoopback(server)}/`;
      const root = await createRootCa({ nowMs: Date.now() });
      const reach = (ca: typeof root) => new ExternalSigner({}).reach([{ Protocol: 'cfssl', URL: url }], ca);
      const get = (caPem?: string) =>
        exchange(url, { method: 'GET', caPem, signal: new AbortController().signal }).then(
          ({ text }) => text,
          describeError,
        );
      await reach(network.ca);
      expect([await get(), network.tunnels]).to.deep.equal(['{}', ['server.test', 'server.test']]);
      expect(await get(network.ca.certificatePem)).to.equal('{}');
      expect(await get(root.certificatePem)).to.include('--ca');
      expect(await reach(root).catch(describeError)).to.include('certificate');
    } finally {
      server.close().closeAllConnections();
      network.leave();
    }
  });
});
