/** Calls the volume routes of other nodes. Errors begin with the node's hostname. */
import { Agent, type ClientRequest, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { Inject, Injectable } from '@nestjs/common';
import { connectTo } from '#libs/docker-api';
import { readText, send as sendRequest } from '#libs/http';
import {
  describeError,
  EnxameError,
  errorCatalogue,
  errorCodeHeader,
  faultOf,
  faultOfAnswer,
  nodeVolumes,
  type Clones,
  type ErrorCode,
  type FailedAnswer,
  type NodeId,
  type NodeVolume,
  type SlowAnswer,
  type TransferFacts,
} from '#libs/model';
import type { NodeReference } from '#libs/orchestrator';
import { EngineClient } from '../../api/engine/engine-client.js';

const connectWaitMs = 5_000;
/** A node that is working sends something every few seconds. */
const silenceMsMax = 60_000;
const answerBytesMax = 32 * 1024 * 1024;

interface Call {
  node: NodeReference;
  method: string;
  path: string;
  signal: AbortSignal;
  /** Set if the node sends no keep-alives before its response begins. */
  startsSilently?: boolean;
  /** A frequent check that may simply fail. It reuses a connection, which may have died unnoticed. */
  isRoutine?: boolean;
  /** Sent as JSON. */
  body?: unknown;
  /** Writes and ends a body that is not JSON. */
  send?(call: ClientRequest): void;
}

export interface CopyRequest {
  volume: string;
  /** The name under which the target stages the copy, if that is another one. */
  into?: string;
  from: NodeReference;
  to: NodeReference;
  /** Called with the number of bytes sent so far, and whether the copy is complete. */
  progress(bytes: number, isComplete: boolean): void;
  signal: AbortSignal;
}

@Injectable()
export class NodeVolumes {
  /** A TLS handshake costs several times as much as a routine call. The pool's host names are node IDs. */
  readonly #pool = new Agent({ keepAlive: true, timeout: silenceMsMax });

  constructor(@Inject(EngineClient) private readonly client: EngineClient) {
    this.#pool.createConnection = ({ host }, done) => {
      this.#connect(host as NodeId).then(
        (socket) => done!(null, Object.assign(socket, { allowHalfOpen: false })),
        (error: Error) => done!(error, undefined as never),
      );
      return undefined as never;
    };
  }

  async #connect(nodeId: NodeId): Promise<Socket> {
    return connectTo(this.client.target(nodeId), connectWaitMs);
  }

  /** Returns the address at which other nodes reach this node. */
  addressOf(node: NodeReference): { host: string; port: number } {
    const { host, port } = this.client.target(node.id) as { host: string; port: number };
    return { host, port };
  }

  list(node: NodeReference, signal: AbortSignal): Promise<NodeVolume[]> {
    return this.ask({ node, method: 'GET', path: '', signal });
  }

  facts(node: NodeReference, volume: string, signal: AbortSignal): Promise<TransferFacts> {
    return this.ask({ node, method: 'GET', path: `/${volume}`, signal });
  }

  digest(node: NodeReference, volume: string, signal: AbortSignal): Promise<string> {
    return this.ask({ node, method: 'GET', path: `/${volume}/digest`, signal });
  }

  /** Streams a volume into the target's staging directory, through this manager. Returns the copy's checksum. */
  async copy({ volume, into = volume, from, to, progress, signal }: CopyRequest): Promise<string> {
    const archive = await this.open({ node: from, method: 'GET', path: `/${volume}/archive`, signal });
    let sourceError: unknown;
    const send = (call: ClientRequest): void => {
      let bytes = 0;
      const fail = (error: unknown): void => {
        sourceError = failure(from, error);
        call.destroy();
      };
      if (archive.destroyed) return fail('the connection was lost');
      archive.on('data', (chunk: Buffer) => progress((bytes += chunk.length), false));
      archive.on('error', fail);
      archive.once('end', () => {
        const { error } = archive.trailers;
        if (error !== undefined) return fail(decodeURIComponent(error));
        progress(bytes, true);
        call.end();
      });
      archive.pipe(call, { end: false });
    };
    try {
      return await this.ask<string>({ node: to, method: 'PUT', path: `/${into}/copy`, signal, send });
    } catch (error) {
      throw sourceError ?? error;
    } finally {
      archive.destroy();
    }
  }

  /** Makes the staged copy the volume. Returns the new name of the node's previous volume, if it had one with data. */
  commit(
    node: NodeReference,
    volume: string,
    body: { moveId: string; digest: string; labels: Record<string, string>; keepsLabels?: boolean },
    signal: AbortSignal,
  ): Promise<string | null> {
    return this.ask({ node, method: 'POST', path: `/${volume}/commit`, signal, body });
  }

  /** Prepares the volume `from`, which a restore has set aside, to become the volume again. */
  stageReplaced(
    node: NodeReference,
    volume: string,
    from: string,
    signal: AbortSignal,
  ): Promise<{ digest: string }> {
    return this.ask({ node, method: 'POST', path: `/${volume}/undo`, signal, body: { from } });
  }

  /** Copies volumes of one node at one instant. `targets` maps each one to the name under which its copy is staged. */
  clone(
    node: NodeReference,
    body: { targets: Record<string, string>; maxPauseMs: number },
    signal: AbortSignal,
  ): Promise<Clones> {
    return this.ask({ node, method: 'POST', path: `/${Object.keys(body.targets)[0]}/clone`, signal, body });
  }

  removeSnapshot(node: NodeReference, name: string, signal: AbortSignal): Promise<null> {
    return this.ask({ node, method: 'DELETE', path: `/${name}/snapshot`, signal });
  }

  removeReplaced(node: NodeReference, volume: string, signal: AbortSignal): Promise<null> {
    return this.ask({ node, method: 'DELETE', path: `/${volume}/replaced`, signal });
  }

  /** Lets tasks use the copy that a move has left behind. */
  reinstate(node: NodeReference, volume: string, signal: AbortSignal): Promise<null> {
    return this.ask({ node, method: 'POST', path: `/${volume}/reinstate`, signal });
  }

  discardCopy(node: NodeReference, volume: string, signal: AbortSignal): Promise<null> {
    return this.ask({ node, method: 'DELETE', path: `/${volume}/copy`, signal });
  }

  /** Calls a route that sends a `SlowAnswer`. */
  async ask<T>(call: Call): Promise<T> {
    const response = await this.open(call);
    try {
      const answer = JSON.parse(
        await (call.isRoutine ? readText(response, answerBytesMax) : readLine(response)),
      ) as SlowAnswer<T>;
      if ('error' in answer) throw refusalOf(answer);
      return answer.result;
    } catch (error) {
      throw failure(call.node, error);
    } finally {
      if (!call.isRoutine) response.socket?.destroy();
    }
  }

  async open({
    node,
    method,
    path,
    signal,
    body,
    send,
    startsSilently,
    isRoutine,
  }: Call): Promise<IncomingMessage> {
    try {
      const connection = isRoutine ? undefined : await this.#connect(node.id);
      connection
        ?.setTimeout(startsSilently ? 0 : silenceMsMax)
        .once('timeout', () => connection.destroy(new Error(`no response for ${silenceMsMax / 1_000} s`)));
      const response = await sendRequest({
        ...(connection ? { connection } : { agent: this.#pool, host: node.id }),
        method,
        path: nodeVolumes + path,
        signal,
        ...(body === undefined
          ? { body: send }
          : { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }),
      });
      connection?.setTimeout(silenceMsMax);
      if (response.statusCode === 200) return response;
      const { message } = JSON.parse(await readLine(response)) as { message: string };
      throw refusalOf({ error: message, code: response.headers[errorCodeHeader] as ErrorCode, fault: null });
    } catch (error) {
      throw failure(node, error);
    }
  }
}

/** An error that a node has reported, as opposed to a failure to reach the node. */
class NodeRefusal extends EnxameError {}

/** The failure of a call to a node. */
export class NodeError extends EnxameError {
  constructor(
    readonly node: NodeReference,
    /** The message without the node's name. */
    readonly reason: string,
    cause: unknown,
  ) {
    super(cause instanceof NodeRefusal ? cause.code : 'unavailable', `node ${node.hostname}: ${reason}`, {
      fault: faultOf(cause),
    });
  }
}

/** The node has given no answer, so nothing is known about what was asked. */
export class NodeSilence extends NodeError {}

/** These codes are not passed on, because the client would conclude that its own token or manager is at fault. */
const codesOfCaller: readonly unknown[] = ['unauthorized', 'forbidden', 'not-manager'];

export function refusalOf(answer: FailedAnswer): Error {
  const { error, code } = answer;
  return code && Object.hasOwn(errorCatalogue, code) && !codesOfCaller.includes(code)
    ? new NodeRefusal(code, error, { fault: faultOfAnswer(answer) })
    : new Error(error);
}

export function failure(node: NodeReference, error: unknown): NodeError {
  const isReset = (error as NodeJS.ErrnoException).code === 'ECONNRESET';
  const reason = isReset ? 'the connection was lost' : describeError(error);
  return new (error instanceof NodeRefusal ? NodeError : NodeSilence)(node, reason, error);
}

/** Returns the first non-empty line. A node that fails early sends it while the request is still being written. */
async function readLine(response: IncomingMessage): Promise<string> {
  let text = '';
  for await (const chunk of response.setEncoding('utf8') as AsyncIterable<string>) {
    text = (text + chunk).trimStart();
    if (text.endsWith('\n')) break;
    if (text.length > answerBytesMax) throw new Error(`the response is larger than ${answerBytesMax} bytes`);
  }
  return text;
}
