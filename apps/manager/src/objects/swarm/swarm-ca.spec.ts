/** `docker swarm ca --rotate` as the API sees it. */
import type { Cluster } from '#libs/model';
import { createRootCa, wantedTls, type RootCa } from '#libs/pki';
import { expect } from 'chai';
import { openTestApi, smallCluster, testTimeMs, type TestApi } from '../../api/testing/test-api.js';

interface Swarm {
  Version: { Index: number };
  Spec: { CAConfig?: Record<string, unknown> } & Record<string, unknown>;
  TLSInfo: { TrustRoot: string; CertIssuerPublicKey: string };
  RootRotationInProgress: boolean;
  JoinTokens: { Worker: string };
}

describe('the root of a cluster through the API', () => {
  let api: TestApi;
  let own: RootCa;
  before(async () => {
    own = await createRootCa({ nowMs: testTimeMs });
  });
  beforeEach(async () => {
    api = await openTestApi(await smallCluster());
  });
  afterEach(() => api.close());

  const cluster = (): Readonly<Cluster> => api.store.view().cluster!;
  const inspect = async (): Promise<Swarm> => (await api.call('GET', '/swarm')).body as Swarm;

  /** As the CLI does: it reads the settings, changes them and sends all of them back. */
  async function update(CAConfig: Record<string, unknown>): Promise<{ status: number; message: string }> {
    const { Spec, Version } = await inspect();
    const body = { ...Spec, CAConfig: { ...Spec.CAConfig, ...CAConfig } };
    const answer = await api.call('POST', `/swarm/update?version=${Version.Index}`, body);
    return { status: answer.status, message: (answer.body as { message?: string }).message ?? '' };
  }

  it('is replaced on demand by a new root, which signs at once and is trusted later', async () => {
    const before = await inspect();
    expect(before.RootRotationInProgress).to.equal(false);
    expect((await update({ ForceRotate: 1 })).status).to.equal(200);
    const during = await inspect();
    const { rootCa, rootRotation } = cluster();
    expect(during).to.deep.include({ RootRotationInProgress: true, JoinTokens: before.JoinTokens });
    expect(during.TLSInfo.TrustRoot).to.equal(before.TLSInfo.TrustRoot);
    expect(during.TLSInfo.CertIssuerPublicKey).to.not.equal(before.TLSInfo.CertIssuerPublicKey);
    expect(during.TLSInfo.CertIssuerPublicKey).to.equal(wantedTls({ rootCa: rootRotation! }).issuerPublicKey);
    expect(during.Spec.CAConfig).to.deep.equal({ ForceRotate: 1 });
    // Settings that are sent back as they were read change nothing.
    expect((await update({})).status).to.equal(200);
    expect([cluster().rootCa, cluster().rootRotation]).to.deep.equal([rootCa, rootRotation]);
    expect((await update({ ForceRotate: 2 })).status).to.equal(200);
    expect(cluster().rootRotation).to.not.deep.equal(rootRotation);
  });

  it("is replaced by the user's own root, whose key is never shown, and sending the old root cancels that", async () => {
    const { rootCa } = cluster();
    const given = { SigningCACert: own.certificatePem, SigningCAKey: own.keyPem };
    expect(await update(given)).to.deep.equal({ status: 200, message: '' });
    expect(cluster().rootRotation).to.include({ certificatePem: own.certificatePem });
    expect(JSON.stringify(await inspect()))
      .to.not.contain('PRIVATE KEY')
      .and.not.contain('SigningCA');
    const under = cluster().rootRotation;
    expect((await update(given)).status).to.equal(200);
    expect(cluster().rootRotation).to.deep.equal(under);
    expect(
      (await update({ SigningCACert: rootCa.certificatePem, SigningCAKey: rootCa.keyPem })).status,
    ).to.equal(200);
    expect(cluster()).to.not.have.property('rootRotation');
    expect(cluster().rootCa).to.deep.equal(rootCa);
  });

  it('keeps external CAs as they were given, and ties them to the current root before it changes', async () => {
    const [first, second] = [
      { Protocol: 'cfssl', URL: 'https://one.example' },
      { Protocol: 'cfssl', URL: 'https://two.example', CACert: own.certificatePem },
    ];
    expect(await update({ ExternalCAs: [first, second] })).to.deep.equal({ status: 200, message: '' });
    expect((await inspect()).Spec.CAConfig).to.deep.equal({ ExternalCAs: [first, second] });
    expect((await update({ ForceRotate: 1 })).status).to.equal(200);
    const named = [{ ...first, CACert: cluster().rootCa.certificatePem }, second];
    expect((await inspect()).Spec.CAConfig).to.deep.equal({ ExternalCAs: named, ForceRotate: 1 });
  });

  it('changes the lifetime of certificates without touching the root', async () => {
    expect((await update({ NodeCertExpiry: 7_200_000_000_000 })).status).to.equal(200);
    expect(cluster()).to.not.have.property('rootRotation');
    const { status, message } = await update({ NodeCertExpiry: 60_000_000_000 });
    expect(status).to.equal(400);
    expect(message).to.equal('invalid CAConfig.NodeCertExpiry: minimum certificate expiry time is: 1h0m0s');
  });

  const refused: [what: string, config: () => Record<string, unknown>, status: number, words: RegExp][] = [
    [
      'an external CA that would be asked in the open',
      () => ({ ExternalCAs: [{ Protocol: 'cfssl', URL: 'http://ca.example' }] }),
      400,
      /ExternalCAs\[0\].URL: must be an https URL/,
    ],
    [
      'an external CA of another protocol',
      () => ({ ExternalCAs: [{ Protocol: 'acme', URL: 'https://ca.example' }] }),
      400,
      /ExternalCAs\[0\].Protocol: must be cfssl/,
    ],
    [
      'an external CA with half a certificate',
      () => ({ ExternalCAs: [{ Protocol: 'cfssl', URL: 'https://ca.example', CACert: '-----BEGIN' }] }),
      400,
      /ExternalCAs\[0\].CACert: cannot be read/,
    ],
    [
      'an external root that no external CA is there for',
      () => ({
        SigningCACert: own.certificatePem,
        ExternalCAs: [{ Protocol: 'cfssl', URL: 'https://ca.example' }],
      }),
      400,
      /an external CA is required/,
    ],
    [
      'an external root whose CA does not answer',
      () => ({
        SigningCACert: own.certificatePem,
        ExternalCAs: [{ Protocol: 'cfssl', URL: 'https://127.0.0.1:1/', CACert: own.certificatePem }],
      }),
      400,
      /127\.0\.0\.1:1.*ECONNREFUSED/,
    ],
    [
      'a key without a certificate',
      () => ({ SigningCAKey: own.keyPem }),
      400,
      /SigningCAKey: if a signing CA key/,
    ],
    [
      'the certificate has no key',
      () => ({ SigningCACert: own.certificatePem }),
      400,
      /an external CA is required/,
    ],
    [
      'a key of another certificate',
      () => ({ SigningCACert: own.certificatePem, SigningCAKey: cluster().rootCa.keyPem }),
      400,
      /SigningCAKey: it does not match/,
    ],
    [
      'what is no certificate',
      () => ({ SigningCACert: 'x', SigningCAKey: own.keyPem }),
      400,
      /SigningCACert: must/,
    ],
    ['a counter that is a word', () => ({ ForceRotate: 'yes' }), 400, /ForceRotate/],
  ];
  for (const [what, config, status, words] of refused) {
    it(`refuses ${what}, and changes nothing`, async () => {
      const before = cluster();
      const answer = await update(config());
      expect(answer.status, answer.message).to.equal(status);
      expect(answer.message).to.match(words);
      expect(cluster()).to.equal(before);
    });
  }
});
