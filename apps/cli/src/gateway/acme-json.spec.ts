import { expect } from 'chai';
import fc from 'fast-check';
import { UserError } from '../user-error.js';
import { readAcmeJson } from './acme-json.js';

describe("Traefik's acme.json", () => {
  const read = (text: string, encoding?: 'utf16le') => readAcmeJson(Buffer.from(text, encoding), 'acme.json');
  const [certificate, key] = [btoa('CHAIN'), btoa('KEY')];

  it('is read in the forms of Traefik 1.7, 2 and 3, however it was saved', () => {
    const current = JSON.stringify({
      unused: { Account: null, Certificates: null },
      le: { Account: { PrivateKey: 'x' }, Certificates: [{ domain: { main: 'a.test' }, certificate, key }] },
    });
    const old = JSON.stringify({
      Certificates: [{ Domain: { Main: 'a.test' }, Certificate: certificate, Key: key }],
    });
    for (const found of [read(old), read(`\uFEFF${current}\r\n`), read(`\uFEFF${current}`, 'utf16le')])
      expect(found).to.deep.equal([{ name: 'a.test', pem: 'CHAIN\nKEY' }]);
  });

  it('is rejected if invalid, without quoting its content', () => {
    expect(() => read('{"key": secret')).to.throw(
      /^acme.json is not valid JSON. Expected Traefik's acme.json$/,
    );
    expect(() => read('')).to.throw('contains no certificates');
  });

  it('gives one result for every entry, whatever the entry is', () => {
    const anything = fc.jsonValue({ maxDepth: 2 });
    const entry = fc.oneof(anything, fc.record({ domain: anything, certificate: anything, key: anything }));
    const property = fc.property(fc.array(entry, { minLength: 1 }), anything, (Certificates, other) => {
      expect(read(JSON.stringify({ le: { Certificates }, other }))).to.have.length(Certificates.length);
      expect(() => read(JSON.stringify(other))).to.throw(UserError);
    });
    fc.assert(property, { seed: 1 });
  });
});
