import { joinCompanyNetwork, listenOnLoopback } from '#libs/http/testing';
import { createRootCa, ExternalSigner } from '#libs/pki';
import { expect } from 'chai';
import { createServer } from 'node:https';
import { exchange } from './exchange.js';

describe('requests to an ACME CA and to an external CA', () => {
  it("use the machine's proxy, and trust its CAs beside the root that they were given", async () => {
    const network = await joinCompanyNetwork();
    const server = createServer(network.certificate, (_request, response) => response.end('{}'));
    try {
      const url = `https://server.test:${await listenOnLoopback(server)}/`;
      const root = await createRootCa({ nowMs: Date.now() });
      await new ExternalSigner({}).reach([{ Protocol: 'cfssl', URL: url }], root);
      const { text } = await exchange(url, {
        method: 'GET',
        caPem: root.certificatePem,
        signal: new AbortController().signal,
      });
      expect([text, network.tunnels]).to.deep.equal(['{}', ['server.test', 'server.test']]);
    } finally {
      server.close().closeAllConnections();
      network.leave();
    }
  });
});
