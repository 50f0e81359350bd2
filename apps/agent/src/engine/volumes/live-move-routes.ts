/**
 * A move from node to node, on the engine port. The leader gets a ticket from the source (`offer`), hands it to the target (`fetch`),
 * and asks the source for one `pass` after another. If any connection ends, both nodes stop and the target deletes its copy.
 */
import { randomUUID } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { finished } from 'node:stream/promises';
import { IsBoolean, IsInt, IsObject, IsOptional, IsString } from 'class-validator';
import { connectTo, validateBody, type Route } from '#libs/docker-api';
import { readText, send, type HttpRequest } from '#libs/http';
import type { ImageStore } from '#libs/images';
import {
  describeError,
  EnxameError,
  failedAnswer,
  nodeVolumes,
  volumeCopies,
  type ErrorCode,
  type Fault,
  type FetchLine,
  type RegistryAuth,
} from '#libs/model';
import type { ClusterAccess } from '../../node/cluster-access.js';
import { slowRoute } from './slow-route.js';
import { requireIdle, requireLocal, type TransferDependencies } from './transfer-routes.js';
import { receiveTree, sendTree, type TreeSender } from './tree-transfer.js';

export interface LiveMoveDependencies extends TransferDependencies {
  images: Pick<ImageStore, 'pull' | 'find'>;
  cluster: ClusterAccess;
}

class OfferDto {
  @IsString() targetId!: string;
}

class PassDto {
  @IsString() ticket!: string;
  @IsBoolean() isLast!: boolean;
}

export class FetchDto {
  @IsString() ticket!: string;
  @IsString() sourceId!: string;
  @IsString() host!: string;
  @IsInt() port!: number;
}

class PullDto {
  @IsString() image!: string;
  @IsOptional() @IsObject() auth?: RegistryAuth;
}

const ticketLifeMs = 600_000;
const connectWaitMs = 5_000;
const progressMs = 1_000;
const refusalBytesMax = 65_536;

export function liveMoveRoutes(deps: LiveMoveDependencies): Route[] {
  return [
    ...sourceRoutes(deps),
    fetchRoute(deps),
    slowRoute('POST', '/:name/has-image', async (_name, request) => {
      return deps.images.find(validateBody(PullDto, await request.json()).image) !== undefined;
    }),
    slowRoute('POST', '/:name/image', async (_name, request) => {
      const { image, auth } = validateBody(PullDto, await request.json());
      await deps.images.pull(image, { auth, cluster: deps.cluster, forTask: true, signal: request.signal });
      return null;
    }),
  ];
}

function sourceRoutes(deps: TransferDependencies): Route[] {
  /** Both maps are keyed by ticket. */
  const offers = new Map<string, { name: string; targetId: string }>();
  const senders = new Map<string, TreeSender>();
  return [
    slowRoute('POST', '/:name/offer', async (name, request) => {
      const { targetId } = validateBody(OfferDto, await request.json());
      const ticket = randomUUID();
      offers.set(ticket, { name, targetId });
      setTimeout(() => offers.delete(ticket), ticketLifeMs).unref();
      return ticket;
    }),
    slowRoute('POST', '/:name/pass', async (name, request) => {
      const { ticket, isLast } = validateBody(PassDto, await request.json());
      const sender = senders.get(ticket);
      if (sender === undefined) throw new EnxameError('conflict', 'the copy was interrupted');
      if (isLast) requireIdle(deps, name);
      sender.sendPass(isLast);
      return null;
    }),
    {
      method: 'GET',
      path: `${volumeCopies}/:ticket`,
      async handler({ params: { ticket = '' }, caller, signal }, response) {
        const offer = offers.get(ticket);
        if (offer === undefined || caller.kind !== 'node' || caller.nodeId !== offer.targetId)
          throw new EnxameError('forbidden', 'no volume is being moved to this node');
        offers.delete(ticket);
        const { name, source, createdAtMs } = requireLocal(deps, offer.name);
        const output = response.stream(200, { 'Content-Type': 'application/octet-stream', Trailer: 'Error' });
        const sender = sendTree(source, output, signal);
        senders.set(ticket, sender);
        try {
          await sender.ended;
          if (requireIdle(deps, name).createdAtMs !== createdAtMs)
            throw new EnxameError('conflict', `volume ${name} was removed during the move`);
        } catch (error) {
          output.addTrailers({ Error: encodeURIComponent(describeError(error)) });
        }
        senders.delete(ticket);
        output.end();
      },
    },
  ];
}

function fetchRoute({ staging, cluster }: LiveMoveDependencies): Route {
  return {
    method: 'POST',
    path: `${nodeVolumes}/:name/fetch`,
    async handler(request, response) {
      const { params, signal } = request;
      const source = validateBody(FetchDto, await request.json());
      const output = response.stream(200, { 'Content-Type': 'application/x-ndjson' });
      const tell = (line: FetchLine): void => void output.write(`${JSON.stringify(line)}\n`);
      const progress = { bytes: 0, passes: 0 };
      const timer = setInterval(() => tell(progress), progressMs);
      let connection: Socket | undefined;
      let isUnreachable = false;
      const receive = async (directory: string): Promise<string> => {
        isUnreachable = true;
        connection = await connectToSource(cluster, source);
        isUnreachable = false;
        const input = await requestCopy({ connection, path: `${volumeCopies}/${source.ticket}`, signal });
        const verdict = finished(input).then(
          () => input.trailers['error'],
          () => 'the connection was lost',
        );
        input.on('data', (chunk: Buffer) => (progress.bytes += chunk.length));
        const onPass = (): void => tell({ ...progress, passes: ++progress.passes });
        await receiveTree(directory, input, onPass, signal).catch(async (error: unknown) => {
          // If the source failed first, report its error instead.
          if (!input.destroyed || (await verdict) === undefined) throw error;
        });
        input.resume();
        const failure = await verdict;
        if (failure !== undefined) throw sourceFailure(decodeURIComponent(failure));
        return randomUUID();
      };
      try {
        tell({ result: await staging.fillDurably(params['name'] ?? '', receive) });
      } catch (error) {
        tell(isUnreachable ? { unreachable: describeError(error) } : failedAnswer(error));
      }
      clearInterval(timer);
      connection?.destroy();
      output.end();
    },
  };
}

export function connectToSource(
  cluster: ClusterAccess,
  { sourceId, host, port }: Omit<FetchDto, 'ticket'>,
): Promise<Socket> {
  // A node has an identity once its engine port is open.
  const { rootCertificatePem: ca, certificatePem: cert, keyPem: key } = cluster.identity!;
  return connectTo({ host, port, tls: { ca, cert, key, servername: sourceId } }, connectWaitMs);
}

export async function requestCopy(request: HttpRequest): Promise<IncomingMessage> {
  const input = await send(request);
  if (input.statusCode === 200) return input;
  throw sourceFailure((JSON.parse(await readText(input, refusalBytesMax)) as Error).message);
}

/** Wraps an error of the source. It uses `unavailable`, because other codes would read as a failure of this node. */
export function sourceFailure(
  reason: string,
  { code, fault }: { code?: ErrorCode; fault?: Fault } = {},
): EnxameError {
  return new EnxameError(
    // Keep this code, so that the leader waits longer before it retries a round whose pause hit its limit.
    code === 'deadline-exceeded' ? code : 'unavailable',
    `cannot read from the source node: ${reason}`,
    { fault: { kind: 'source', reason, disk: fault?.kind === 'disk' ? fault.problem : undefined } },
  );
}
