import { expect } from 'chai';
import { boundedRenewal, challengeTypesFor, isStalled, renewalIn, retryDelayMs } from './acme-schedule.js';
import { planCertificates, type CertificatePlan, type PlanInput } from './certificate-plan.js';
import type { Certificate } from './certificate-tables.js';
import { namesAtRisk } from './known-cas.js';
import type { OwnCertificate } from './own-certificate.js';

const dayMs = 24 * 3_600_000;
const directory = 'https://acme-v02.api.letsencrypt.org/directory';
const staging = 'https://acme-staging-v02.api.letsencrypt.org/directory';
const life = { notBeforeMs: 0, notAfterMs: 90 * dayMs };

function stored(id: string, issuer: Certificate['issuer'], names: string[]): Certificate {
  const acme = { name: names[0]!, directory, challengeType: 'http-01', renewAtMs: 60 * dayMs } as const;
  const meta = { version: 1, createdAtMs: 0, updatedAtMs: 0 };
  return {
    id,
    issuer,
    names,
    subjects: names,
    pem: id,
    ...life,
    ...meta,
    ...(issuer === 'acme' && { acme }),
  };
}

const own = (pem: string, ...subjects: string[]): OwnCertificate => ({
  source: 'secret tls',
  certificate: { pem, subjects, ...life },
});

/** The plan without its empty parts and the default certificate. */
function plan({
  certificates = [],
  ...input
}: Partial<PlanInput>): Partial<Record<keyof CertificatePlan, unknown>> {
  const all = [stored('default', 'cluster', []), ...certificates];
  const made = planCertificates({ sites: [], acme: undefined, nowMs: dayMs, ...input, certificates: all });
  made.kept.delete('default');
  const parts = {
    kept: Object.fromEntries(made.kept),
    added: made.added.map(({ certificate, names }) => [certificate.pem, ...names]),
    issued: made.issued.filter((names) => names.length > 0),
    acmeNames: [...made.acmeNames],
    problems: Object.fromEntries(made.problems),
  };
  return Object.fromEntries(Object.entries(parts).filter(([, part]) => Object.keys(part).length > 0));
}

describe('the plan of certificates', () => {
  const acme = { directory, hasDns: false, hasFailed: () => false };
  const withDns = { ...acme, hasDns: true };

  it("gives every name a certificate of the cluster's CA, and orders only public names", () => {
    const names = ['a.test', 'db.internal', 'demo.localhost', 'intranet', '10.0.0.1'];
    const issued = names.map((name) => [name]);
    expect(plan({ sites: [{ names }] })).to.deep.equal({ issued });
    expect(plan({ sites: [{ names }], acme })).to.deep.equal({ issued, acmeNames: ['a.test'] });
  });

  it('orders private names from a private CA, but not with settings in format 3', () => {
    const sites = [{ names: ['db.internal', 'intranet', 'demo.localhost', '10.0.0.1'] }];
    const orderedFrom = (url: string) =>
      plan({ sites, acme: { ...acme, directory: url, ordersPrivateNames: true } }).acmeNames;
    expect(plan({ sites, acme: { ...acme, directory: 'https://ca.internal/acme' } }).acmeNames).to.equal(
      undefined,
    );
    expect([orderedFrom('https://ca.internal/acme'), orderedFrom(staging)]).to.deep.equal([
      ['db.internal', 'intranet'],
      undefined,
    ]);
  });

  it('serves and renews a wildcard for the names that it covers, and orders nothing for them', () => {
    const sites = [{ names: ['x.a.test', 'a.test', 'y.x.a.test'] }];
    expect(plan({ sites, certificates: [stored('w', 'acme', ['*.a.test'])], acme: withDns })).to.deep.equal({
      kept: { w: ['x.a.test'] },
      issued: [['a.test'], ['y.x.a.test']],
      acmeNames: ['*.a.test', 'a.test', 'y.x.a.test'],
    });
  });

  it("waits for a wildcard's first order, unless that fails", () => {
    const sites = [{ names: ['*.a.test', 'x.a.test'] }];
    expect(plan({ sites, acme: withDns }).acmeNames).to.deep.equal(['*.a.test']);
    expect(plan({ sites, acme: { ...withDns, hasFailed: () => true } }).acmeNames).to.deep.equal(
      sites[0]!.names,
    );
  });

  it('orders the names under a wildcard that cannot be renewed before it expires, or says that ACME is off', () => {
    const input = { sites: [{ names: ['x.a.test'] }], certificates: [stored('w', 'acme', ['*.a.test'])] };
    const kept = { w: ['x.a.test'] };
    expect(plan({ ...input, acme, nowMs: 74 * dayMs })).to.deep.equal({ kept });
    expect(plan({ ...input, acme, nowMs: 75 * dayMs })).to.deep.equal({ kept, acmeNames: ['x.a.test'] });
    expect(plan({ ...input, nowMs: 80 * dayMs }).problems)
      .to.have.property('x.a.test')
      .that.contains('ACME is off');
  });

  it('reports a risk only if a CA that browsers may not trust would replace one that they may trust', () => {
    const row = stored('a', 'acme', ['a.test']);
    const cases = [
      [directory, staging, ['a.test']],
      ['imported', 'https://ca.test/', ['a.test']],
      ['imported', directory, []],
      [directory, 'https://acme.zerossl.com/v2/DV90', []],
      [staging, 'https://ca.test/', []],
    ] as const;
    for (const [from, to, names] of cases)
      expect(
        namesAtRisk([{ ...row, acme: { ...row.acme!, directory: from } }], to, 0),
        `${from} to ${to}`,
      ).to.deep.equal(names);
  });

  it('orders wildcards only with DNS credentials', () => {
    const sites = [{ names: ['*.a.test'] }];
    expect(plan({ sites, acme }).problems)
      .to.have.property('*.a.test')
      .that.contains('needs the DNS-01 challenge');
    expect(plan({ sites, acme: withDns }).acmeNames).to.deep.equal(['*.a.test']);
  });

  it("prefers ACME's certificates, and keeps them without a route until they expire", () => {
    const certificates = [stored('c', 'cluster', ['a.test']), stored('a', 'acme', ['a.test'])];
    const sites = [{ names: ['a.test'] }];
    expect(plan({ sites, certificates })).to.deep.equal({ kept: { a: ['a.test'] } });
    expect(plan({ certificates })).to.deep.equal({ kept: { a: [] } });
    expect(plan({ sites, certificates, nowMs: 90 * dayMs })).to.deep.equal({ issued: [['a.test']] });
  });

  it("renews the cluster's certificates after two thirds of their lifetime, or if they are not valid yet", () => {
    const input = { sites: [{ names: ['a.test'] }], certificates: [stored('c', 'cluster', ['a.test'])] };
    expect(plan({ ...input, nowMs: 59 * dayMs })).to.deep.equal({ kept: { c: ['a.test'] } });
    for (const nowMs of [60 * dayMs, -1])
      expect(plan({ ...input, nowMs })).to.deep.equal({ issued: [['a.test']] });
  });

  it("serves a user's certificate for the names that it covers", () => {
    const sites = [
      { names: ['a.shop.test', 'other.test'], own: own('PEM', '*.shop.test') },
      { names: ['b.shop.test'], own: own('PEM', '*.shop.test') },
    ];
    expect(plan({ sites, acme })).to.deep.equal({
      added: [['PEM', 'a.shop.test', 'b.shop.test']],
      issued: [['other.test']],
      acmeNames: ['other.test'],
    });
  });

  it("keeps the last good certificate when a user's is unusable, says why, and orders none", () => {
    const certificates = [stored('old', 'secret', ['a.test'])];
    const cases: [OwnCertificate, number, string][] = [
      [{ source: '', error: 'no key' }, dayMs, 'no key'],
      [
        own('new', 'x.test'),
        dayMs,
        "the certificate in secret tls does not match any of the service's host names (it covers x.test)",
      ],
      [own('new', 'a.test'), -1, 'the certificate in secret tls is not valid before 1970-01-01'],
      [own('new', 'a.test'), 90 * dayMs, 'the certificate in secret tls expired on 1970-04-01. Replace it'],
      [own('old', 'a.test'), 80 * dayMs, 'the certificate in secret tls expires on 1970-04-01. Replace it'],
    ];
    for (const [given, nowMs, problem] of cases) {
      expect(plan({ sites: [{ names: ['a.test'], own: given }], certificates, acme, nowMs })).to.deep.equal({
        kept: { old: ['a.test'] },
        problems: { 'a.test': problem },
      });
    }
  });

  it('shares certificates beyond 200 names, also when names come one at a time', () => {
    const names = Array.from({ length: 10_000 }, (_, index) => `site-${index}.test`);
    expect(plan({ sites: [{ names }] }).issued).to.have.length(250);
    let certificates: Certificate[] = [];
    for (let count = 1; count <= 300; count++) {
      const sites = [{ names: names.slice(0, count) }];
      const { kept, issued } = planCertificates({ sites, certificates, acme: undefined, nowMs: 0 });
      const fresh = issued.map((group) =>
        stored(group.length === 0 ? 'default' : `c${count}`, 'cluster', group),
      );
      certificates = [...certificates.filter(({ id }) => kept.has(id)), ...fresh];
    }
    expect(certificates.flatMap((certificate) => certificate.names)).to.have.members(names.slice(0, 300));
    expect(certificates).to.have.length(201);
  });
});

describe('the schedule of ACME', () => {
  it('backs off, and waits as long as the CA asks', () => {
    const minutes = [1, 2, 3, 5, 5_000].map((failures) => retryDelayMs(failures) / 60_000);
    expect(minutes).to.deep.equal([5, 20, 80, 360, 360]);
    expect([
      retryDelayMs(1, { retryAfterMs: dayMs }),
      retryDelayMs(1, { retryAfterMs: 99 * dayMs }),
    ]).to.deep.equal([dayMs, 7 * dayMs]);
    const sooner = [{ isOutage: true }, { remainingMs: dayMs / 6 }, { remainingMs: 1 }];
    expect(sooner.map((failure) => retryDelayMs(9, failure) / 60_000)).to.deep.equal([15, 60, 30]);
  });

  it('counts an order as stalled after a failed validation or a long outage, but not after a short one', () => {
    const stalls = (failures: number, isOutage: boolean): boolean =>
      isStalled({ updatedAtMs: dayMs, retryAtMs: dayMs + retryDelayMs(failures, { isOutage }) });
    expect([1, 2, 3].map((failures) => stalls(failures, true))).to.deep.equal([false, false, true]);
    expect([stalls(1, false), isStalled({ updatedAtMs: dayMs })]).to.deep.equal([true, false]);
  });

  it("renews within the CA's window, but neither at once nor too late", () => {
    const window = { startMs: 10 * dayMs, endMs: 12 * dayMs, retryAfterMs: 0 };
    expect(renewalIn(window, { ...life, createdAtMs: 0 }, { nowMs: 5, fraction: 0.5 })).to.deep.equal({
      renewAtMs: 11 * dayMs,
      checkAtMs: 60_005,
    });
    expect([boundedRenewal(0, life, 0), boundedRenewal(99 * dayMs, life, 0)]).to.deep.equal([
      3_600_000,
      81 * dayMs,
    ]);
  });

  it('picks the challenge that most gateways can answer', () => {
    const usual = { name: 'a.test', hasDns: false, gatewayPorts: [[80, 443]], lastSuccess: undefined };
    const cases: [Partial<Parameters<typeof challengeTypesFor>[0]>, string][] = [
      [{}, 'http-01,tls-alpn-01'],
      [{ gatewayPorts: [[443]] }, 'tls-alpn-01'],
      [{ gatewayPorts: [[80, 443], [443]] }, 'tls-alpn-01,http-01'],
      [{ lastSuccess: 'tls-alpn-01' }, 'tls-alpn-01,http-01'],
      [{ hasDns: true }, 'dns-01,http-01,tls-alpn-01'],
      [{ hasDns: true, name: '*.a.test' }, 'dns-01'],
      [{ gatewayPorts: [] }, ''],
    ];
    for (const [changed, types] of cases)
      expect(challengeTypesFor({ ...usual, ...changed }).join()).to.equal(types);
  });
});
