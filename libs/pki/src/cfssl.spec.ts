import type { ClusterId, NodeId } from '#libs/model';
import { expect } from 'chai';
import { acceptNodeCertificate } from './cfssl.js';
import { checkCertificateRequest, createCertificateRequest } from './certificate-request.js';
import { createRootCa } from './root-ca.js';
import { authorityKeyIdOf, loadX509, signingKeyFromPem } from './x509.js';
import { randomSerialNumber } from './signing-key.js';

const nowMs = Date.now();
const identity = { nodeId: 'n1' as NodeId, clusterId: 'c1' as ClusterId, role: 'worker' as const };

describe('certificates of an external CA', () => {
  const serverAuth = '1.3.6.1.5.5.7.3.1';
  const clientAuth = '1.3.6.1.5.5.7.3.2';
  const uses: [what: string, usages: string[] | undefined, refusal: string | undefined][] = [
    ['for both ends of TLS', [serverAuth, clientAuth], undefined],
    // RFC 5280 (4.2.1.12) allows this, and CFSSL issues such certificates if its profile lists no extended key usage.
    ['for any use', undefined, undefined],
    ['for servers alone', [serverAuth], 'it cannot be used by a TLS client'],
  ];
  for (const [what, usages, refusal] of uses) {
    it(`${what}: ${refusal ?? 'taken'}`, async () => {
      const ca = await createRootCa({ nowMs });
      const request = await checkCertificateRequest((await createCertificateRequest()).requestPem);
      const x509 = await loadX509();
      const issuer = new x509.X509Certificate(ca.certificatePem);
      const { key, algorithm } = await signingKeyFromPem(ca.keyPem);
      const certificate = await x509.X509CertificateGenerator.create({
        serialNumber: randomSerialNumber().toString('hex'),
        subject: [{ O: ['c1'] }, { OU: ['swarm-worker'] }, { CN: ['n1'] }],
        issuer: issuer.subjectName,
        notBefore: issuer.notBefore,
        notAfter: issuer.notAfter,
        signingAlgorithm: algorithm,
        publicKey: request.publicKey,
        signingKey: key,
        extensions: [
          new x509.SubjectAlternativeNameExtension([
            { type: 'dns', value: 'n1' },
            { type: 'dns', value: 'swarm-worker' },
          ]),
          await authorityKeyIdOf(issuer),
          ...(usages === undefined ? [] : [new x509.ExtendedKeyUsageExtension(usages)]),
        ],
      });
      const pem = `${certificate.toString('pem')}\n`;
      const take = (): string => acceptNodeCertificate(pem, { ca, request, identity, nowMs });
      if (refusal === undefined) expect(take()).to.equal(pem);
      else expect(take).to.throw(refusal);
    });
  }
});
