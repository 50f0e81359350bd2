/**
 * External CAs (`--external-ca`) are signers outside the cluster that hold the key of its root. As in SwarmKit, they
 * are called over mutual TLS, and take precedence over a key that the managers have. A signer's TLS certificate must be
 * issued by that root.
 */
import { readText, sendOutside } from '#libs/http';
import { describeError, EnxameError, type Cluster, type ExternalCa } from '#libs/model';
import { certificateInAnswer, type SigningRequest } from './cfssl.js';
import { certificateDer, type RootCa } from './root-ca.js';

export interface ExternalSignerOptions {
  /** Returns the client certificate to present to the signers. Undefined if this process has none. */
  tls?(): { keyPem: string; certificatePem: string };
  /** The total time limit for one request, shared among all signers. */
  waitMs?: number;
}

/** Shorter than a node's wait for its certificate, so that the node receives the reason for a failure. */
const waitMsDefault = 8_000;
const answerBytesMax = 256 * 1024;

/** Returns the external CAs that sign with this root. A CA listed without a certificate belongs to the current root. */
export function externalCasOf(
  root: RootCa,
  { rootCa, spec }: Pick<Cluster, 'rootCa' | 'spec'>,
): readonly ExternalCa[] {
  const listed = spec.CAConfig?.ExternalCAs ?? [];
  if (listed.length === 0) return [];
  const wanted = certificateDer(root.certificatePem);
  return listed.filter(({ CACert }) => certificateDer(CACert || rootCa.certificatePem).equals(wanted));
}

export class ExternalSigner {
  readonly #options: ExternalSignerOptions;

  constructor(options: ExternalSignerOptions) {
    this.#options = options;
  }

  /**
   * Tries the CAs in turn until `accept` accepts a certificate. Otherwise throws `unavailable` with the failure of each
   * CA.
   */
  async sign(
    cas: readonly ExternalCa[],
    root: RootCa,
    request: SigningRequest,
    accept: (certificatePem: string) => string,
  ): Promise<string> {
    return this.#first(cas, 'has signed the certificate', async (url, waitMs) => {
      const { status, text } = await this.#post(url, root, JSON.stringify(request), waitMs);
      // CFSSL reports refusals in the same JSON format, with an error status.
      if (status !== 200 && !text.startsWith('{'))
        throw new EnxameError('unavailable', `it returned status ${status}`);
      return accept(certificateInAnswer(text));
    });
  }

  /** Resolves once one of the CAs accepts our certificate and responds to an empty request, with any status. */
  async reach(cas: readonly ExternalCa[], root: RootCa): Promise<void> {
    await this.#first(cas, 'has responded', (url, waitMs) => this.#post(url, root, '{}', waitMs));
  }

  async #first<Result>(
    cas: readonly ExternalCa[],
    verb: string,
    ask: (url: URL, waitMs: number) => Promise<Result>,
  ): Promise<Result> {
    const failures: string[] = [];
    const waitMs = Math.floor((this.#options.waitMs ?? waitMsDefault) / cas.length);
    for (const { URL: url } of cas) {
      try {
        return await ask(new URL(url), waitMs);
      } catch (error) {
        failures.push(`${url}: ${wordsOf(error)}`);
      }
    }
    throw new EnxameError('unavailable', `no external CA ${verb} (${failures.join(', ')})`);
  }

  #tls(root: RootCa): { ca: string; key?: string; cert?: string } {
    const own = this.#options.tls?.();
    return { ca: root.certificatePem, ...(own ? { key: own.keyPem, cert: own.certificatePem } : {}) };
  }

  async #post(url: URL, root: RootCa, body: string, waitMs: number): Promise<Answer> {
    // Each request gets a new connection, so that the signer's current certificate is checked.
    const headers = { 'content-type': 'application/json', connection: 'close' };
    const answer = await sendOutside(url, {
      ...this.#tls(root),
      method: 'POST',
      headers,
      body,
      timeoutMs: waitMs,
    });
    return { status: answer.statusCode ?? 0, text: await readText(answer, answerBytesMax) };
  }
}

function wordsOf(error: unknown): string {
  const { code = '', reason = '' } = error as { code?: string; reason?: string };
  if (/ALERT.*(CERTIFICATE|UNKNOWN_CA)/.test(code))
    return `the external CA rejects this manager's certificate, which is signed by the cluster's current root CA (${reason})`;
  return describeError(error);
}

interface Answer {
  status: number;
  text: string;
}
