/** Calls another node's engine port, authenticating with this manager's certificate. */
import { readText, send } from '#libs/http';
import { connectTo, type ProxyTarget } from '#libs/docker-api';
import { EnxameError, type NodeId } from '#libs/model';
import type { IncomingMessage } from 'node:http';
import type { EngineDirectory } from '../edge/providers.js';

const connectWaitMs = 3_000;
const answerWaitMs = 10_000;
const answerBytesMax = 4 * 1024 * 1024;

export class EngineClient {
  readonly #directory: EngineDirectory;

  constructor(directory: EngineDirectory) {
    this.#directory = directory;
  }

  /** Returns the connection options for a node's engine port. The TLS name check verifies the node's identity. */
  target(nodeId: NodeId): ProxyTarget {
    const address = this.#directory.engineAddress(nodeId);
    if (address === undefined) throw new EnxameError('unavailable', `node ${nodeId} is not connected`);
    const { keyPem, certificatePem, rootCertificatePem } = this.#directory.tls();
    return {
      ...address,
      tls: { ca: rootCertificatePem, cert: certificatePem, key: keyPem, servername: nodeId },
    };
  }

  /** Sends a GET request, and returns the response stream as soon as the headers arrive. */
  open(nodeId: NodeId, path: string, signal: AbortSignal): Promise<IncomingMessage> {
    return this.#send(nodeId, 'GET', path, undefined, signal);
  }

  /** Sends a request whose response is one small JSON document. */
  async call(
    nodeId: NodeId,
    method: string,
    path: string,
    body: unknown,
    signal: AbortSignal,
    waitMs = answerWaitMs,
  ): Promise<{ status: number; body: unknown }> {
    const answer = await this.#send(nodeId, method, path, body, signal, waitMs);
    const text = await readText(answer, answerBytesMax).catch(failureOf(nodeId));
    try {
      return { status: answer.statusCode ?? 500, body: text === '' ? undefined : JSON.parse(text) };
    } catch (error) {
      throw new EnxameError('unavailable', `node ${nodeId} returned invalid JSON`, {
        cause: error,
      });
    }
  }

  async #send(
    nodeId: NodeId,
    method: string,
    path: string,
    body: unknown,
    signal: AbortSignal,
    waitMs = answerWaitMs,
  ): Promise<IncomingMessage> {
    const connection = await connectTo(this.target(nodeId), connectWaitMs);
    const payload = body === undefined ? undefined : Buffer.from(JSON.stringify(body));
    const headers = {
      host: 'api.moby.localhost',
      ...(payload && { 'content-type': 'application/json', 'content-length': payload.length }),
    };
    return send({ connection, method, path, headers, body: payload, signal, headTimeoutMs: waitMs }).catch(
      failureOf(nodeId),
    );
  }
}

function failureOf(nodeId: NodeId): (cause: Error) => never {
  return (cause) => {
    throw new EnxameError('unavailable', `node ${nodeId}: ${cause.message}`, { cause });
  };
}
