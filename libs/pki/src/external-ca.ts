/**
 * External CAs (`--external-ca`): signers beside the cluster that hold the key of its root. As in SwarmKit, they are
 * asked over mutual TLS, each other's certificates being of that root, and they go before a key that managers have.
 */
import { describeError, EnxameError, type Cluster, type ExternalCa } from '#libs/model';
import { request as httpsRequest } from 'node:https';
import { certificateInAnswer, type SigningRequest } from './cfssl.js';
import { certificateDer, type RootCa } from './root-ca.js';

export interface ExternalSignerOptions {
  /** Client certificate for the signers; undefined where this process has none. */
  tls?(): { keyPem: string; certificatePem: string };
  /** For all signers of one request together. */
  waitMs?: number;
}

/** Less than a node waits for its certificate, so that it hears the reason. */
const waitMsDefault = 8_000;
const answerBytesMax = 256 * 1024;

/** External CAs that sign with this root. One listed without a certificate belongs to the present root. */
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
   * Asks one after the other until an answer is accepted. `unavailable` with what each of them did instead.
   */
  async sign(
    cas: readonly ExternalCa[],
    root: RootCa,
    request: SigningRequest,
    accept: (certificatePem: string) => string,
  ): Promise<string> {
    return this.#first(cas, 'has signed the certificate', async (url, waitMs) => {
      const { status, text } = await this.#post(url, root, JSON.stringify(request), waitMs);
      // CFSSL says what it refuses in the same form, with another status.
      if (status !== 200 && !text.startsWith('{'))
        throw new EnxameError('unavailable', `it returned status ${status}`);
      return accept(certificateInAnswer(text));
    });
  }

  /** Resolves when one of them, showing a certificate of this root, answers to ours: whatever it says to no request. */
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
    const deadline = AbortSignal.timeout(waitMs);
    try {
      return await new Promise<Answer>((resolve, reject) => {
        const headers = { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) };
        const options = { ...this.#tls(root), method: 'POST', headers, agent: false, signal: deadline };
        const sent = httpsRequest(url, options, (answer) => {
          textOf(answer).then((text) => resolve({ status: answer.statusCode ?? 0, text }), reject);
        });
        sent.on('error', reject);
        sent.end(body);
      });
    } catch (error) {
      if (deadline.aborted) throw new EnxameError('unavailable', `no answer within ${waitMs} ms`);
      throw error;
    }
  }
}

function wordsOf(error: unknown): string {
  const { code = '', reason = '' } = error as { code?: string; reason?: string };
  if (/ALERT.*(CERTIFICATE|UNKNOWN_CA)/.test(code))
    return `the external CA rejects this manager's certificate, which is signed by the cluster's current root CA (${reason})`;
  // Node tells of a name with several addresses by its code alone.
  return describeError(error) || code;
}

interface Answer {
  status: number;
  text: string;
}

async function textOf(answer: AsyncIterable<Buffer>): Promise<string> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of answer) {
    length += chunk.length;
    if (length > answerBytesMax)
      throw new EnxameError('unavailable', `its response is larger than ${answerBytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString('utf8');
}
