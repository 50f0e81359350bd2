/** A fake external CA for tests. It speaks CFSSL's JSON over mutual TLS, and `mood` makes it misbehave. */
import type { ClusterId, NodeId } from '#libs/model';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';
import type { SigningRequest } from './cfssl.js';
import { checkCertificateRequest, createCertificateRequest } from './certificate-request.js';
import { issueNodeCertificate, type CertifiedIdentity } from './node-certificate.js';
import { createRootCa, type RootCa } from './root-ca.js';
import { authorityKeyIdOf, loadX509, signingKeyFromPem } from './x509.js';
import { randomSerialNumber } from './signing-key.js';

/**
 * The CA's TLS certificate is issued like a node's, with this name as the node id. The name resolves on every machine.
 */
const host = 'localhost';

export class TestSigner {
  readonly #root: RootCa;
  readonly #clientRoots: string[];
  #server: Server | undefined;
  #port = 0;
  mood: 'signing' | 'silent' | 'nonsense' | 'refusing' | 'another root' | 'another node' = 'signing';
  signed = 0;
  /** If false, the CA serves any client. */
  readonly #asksForCertificate: boolean;

  /** Accepts client certificates from its own root, and also from `clientRootPems`, as during a rotation. */
  constructor(root: RootCa, clientRootPems: readonly string[] = [], asksForCertificate = true) {
    this.#asksForCertificate = asksForCertificate;

    this.#root = root;
    this.#clientRoots = [root.certificatePem, ...clientRootPems];
  }

  get url(): string {
    return `https://${host}:${this.#port}/api/v1/cfssl/sign`;
  }

  async listen(): Promise<void> {
    const { keyPem, requestPem } = await createCertificateRequest();
    const own = { nodeId: host as NodeId, clusterId: 'ca' as ClusterId, role: 'worker' as const };
    const cert = await this.#certify(requestPem, own);
    const server = createServer(
      { key: keyPem, cert, ca: this.#clientRoots, requestCert: this.#asksForCertificate },
      (request, response) => {
        const { subject } = (request.socket as TLSSocket).getPeerCertificate();
        if (this.#asksForCertificate && subject.OU !== 'swarm-manager')
          throw new Error(`${subject.OU} asks for a certificate`);
        const answer = async (): Promise<string> => this.#answer(JSON.parse(await text(request)) as never);
        if (this.mood !== 'silent') void answer().then((body) => response.end(body));
      },
    );
    this.#server = server;
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    this.#port = (server.address() as AddressInfo).port;
  }

  close(): Promise<void> {
    this.#server?.closeAllConnections();
    return new Promise((resolve) => this.#server?.close(() => resolve()));
  }

  async #answer(request: Partial<SigningRequest>): Promise<string> {
    if (this.mood === 'nonsense') return '<html>';
    if (this.mood === 'refusing') return refusal('policy violation');
    if (!isSigningRequest(request)) return refusal('missing parameter certificate_request');
    const certificate = await this.#sign(request);
    this.signed += 1;
    return JSON.stringify({ success: true, result: { certificate }, errors: [], messages: [] });
  }

  async #sign({ certificate_request, subject }: SigningRequest): Promise<string> {
    if (subject === undefined) return this.#certifyCa(certificate_request);
    const [unit] = subject.names;
    return this.#certify(certificate_request, {
      nodeId: (this.mood === 'another node' ? 'x'.repeat(25) : subject.CN) as NodeId,
      clusterId: unit?.O as ClusterId,
      role: unit?.OU === 'swarm-manager' ? 'manager' : 'worker',
    });
  }

  /** Cross-signs another root's key, with the subject from the request. */
  async #certifyCa(requestPem: string): Promise<string> {
    const x509 = await loadX509();
    const request = new x509.Pkcs10CertificateRequest(requestPem);
    const issuer = new x509.X509Certificate(this.#root.certificatePem);
    const { key, algorithm } = await signingKeyFromPem(this.#root.keyPem);
    const certificate = await x509.X509CertificateGenerator.create({
      serialNumber: randomSerialNumber().toString('hex'),
      subject: request.subjectName,
      issuer: issuer.subjectName,
      notBefore: issuer.notBefore,
      notAfter: issuer.notAfter,
      signingAlgorithm: algorithm,
      publicKey: request.publicKey,
      signingKey: key,
      extensions: [
        new x509.BasicConstraintsExtension(true, 0, true),
        await x509.SubjectKeyIdentifierExtension.create(request.publicKey),
        await authorityKeyIdOf(issuer),
      ],
    });
    return certificate.toString('pem');
  }

  async #certify(requestPem: string, identity: CertifiedIdentity): Promise<string> {
    const ca = this.mood === 'another root' ? await createRootCa({ nowMs: Date.now() }) : this.#root;
    return issueNodeCertificate({
      ca,
      identity,
      nowMs: Date.now(),
      request: await checkCertificateRequest(requestPem),
    });
  }
}

function isSigningRequest(request: Partial<SigningRequest>): request is SigningRequest {
  return request.certificate_request !== undefined;
}

function refusal(message: string): string {
  return JSON.stringify({ success: false, result: null, errors: [{ code: 1, message }] });
}
