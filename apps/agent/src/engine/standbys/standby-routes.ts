/**
 * The engine port's routes for standby copies of volumes. Each round of changes has three steps. The leader gets a
 * ticket from the source node (`offer`). It hands the ticket to the standby's node (`fetch`), which reads the changes
 * directly from the source. It then tells the standby's node to `commit` them. If the source says that the
 * volumes are `unchanged`, the leader only has the standby's node `confirm` its copy.
 */
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { IsArray, IsBoolean, IsInt, IsObject, IsOptional, IsString, Matches } from 'class-validator';
import { validateBody, type Route } from '#libs/docker-api';
import { kindOf } from '#libs/files';
import type { LeaseTerms } from '#libs/leases';
import {
  describeError,
  EnxameError,
  failedAnswer,
  faultOfAnswer,
  volumeCopies,
  type CopiedVolume,
  type PortConflict,
  type RoundResult,
  type SlowAnswer,
} from '#libs/model';
import type { NodeNetwork } from '#libs/network';
import type { ClusterAccess } from '../../node/cluster-access.js';
import { connectByAnyWay } from '../../node/relay.js';
import { FetchDto, requestCopy, sourceFailure } from '../volumes/live-move-routes.js';
import { slowRoute } from '../volumes/slow-route.js';
import type { mountCheck, WantedVolume } from './mount-check.js';
import type { StandbySource } from './standby-source.js';
import type { StandbyStore } from './standby-store.js';

export interface StandbyDependencies {
  source: StandbySource;
  store: StandbyStore;
  cluster: ClusterAccess;
  adoptLease(lease: LeaseTerms): Promise<boolean>;
  network: Pick<NodeNetwork, 'requireFreePorts'>;
  whyNothingStarts(triesStart: boolean): Promise<string | undefined>;
  whyNotMounted: ReturnType<typeof mountCheck>;
}

class RoundDto {
  @IsString() roundId!: string;
}

class OfferDto extends RoundDto {
  @IsString() targetId!: string;
  @IsString({ each: true }) volumes!: string[];
  @IsObject() copiedVolumes!: Record<string, number>;
  @IsInt() maxPauseMs!: number;
  @IsInt() keepMs!: number;
  @IsBoolean() isLast!: boolean;
}

class RoundFetchDto extends FetchDto {
  @IsString() roundId!: string;
  @IsOptional() @IsString() follows?: string;
  @IsArray() volumes!: CopiedVolume[];
}

class UnchangedDto {
  @IsObject() copiedVolumes!: Record<string, number>;
  @IsInt() keepMs!: number;
}

class ConfirmDto extends RoundDto {
  @IsInt() ageMs!: number;
}

class PromoteDto {
  @IsOptional() @IsBoolean() afterLease?: boolean;
  @IsString({ each: true }) volumes!: string[];
}

class LeaseDto {
  @IsString() id!: string;
  @Matches(/^\w[\w.-]*$/, { each: true }) volumes!: string[];
  @IsObject() witness!: LeaseTerms['witness'];
}

class NeedsDto {
  @IsOptional() @IsArray() volumes?: WantedVolume[];
  @IsString({ each: true }) paths!: string[];
  @IsArray() ports!: Pick<PortConflict, 'protocol' | 'port'>[];
}

class KeepDto {
  @Matches(/^[\w-]{1,40}$/) suffix!: string;
  @IsOptional() @IsString() only?: string;
}

class TakeOverDto {
  @IsArray() volumes!: Pick<CopiedVolume, 'name' | 'createdAtMs'>[];
}

/**
 * The TCP keep-alive delay. Neither side sends while it reads unchanged files, so only the kernel can notice a cut
 * link.
 */
const keepAliveMs = 10_000;
/** Limits the check of a host path, so that one that hangs does not hold up the rounds. */
const pathWaitMs = 5_000;

/** In these paths, `:name` is the standby's ID. */
export function standbyRoutes({
  source,
  store,
  cluster,
  network,
  adoptLease,
  whyNothingStarts,
  whyNotMounted,
}: StandbyDependencies): Route[] {
  return [
    slowRoute('POST', '/:name/standby/offer', async (standbyId, request) =>
      source.offer(Object.assign(validateBody(OfferDto, await request.json()), { standbyId })),
    ),
    slowRoute('POST', '/:name/standby/fetch', async (id, request) => {
      const body = validateBody(RoundFetchDto, await request.json());
      const { roundId, follows, volumes, sourceId: nodeId, host, port } = body;
      let connection: Socket | undefined;
      const open = async (description: Readable | undefined, signal: AbortSignal) => {
        connection = (await connectByAnyWay(cluster, { nodeId, host, port })).setKeepAlive(true, keepAliveMs);
        const path = `${volumeCopies}/${body.ticket}/round${description ? '?described' : ''}`;
        const input = await requestCopy({ connection, method: 'POST', path, body: description, signal });
        return { input, verdict: () => verdictOf(input) };
      };
      return store
        .receive(id, { roundId, follows, volumes, open }, request.signal)
        .finally(() => connection?.destroy());
    }),
    slowRoute('POST', '/:name/standby/commit', async (id, request) => {
      await store.commit(id, validateBody(RoundDto, await request.json()).roundId);
      return null;
    }),
    slowRoute('POST', '/:name/standby/unchanged', async (id, request) => {
      const { copiedVolumes, keepMs } = validateBody(UnchangedDto, await request.json());
      return source.unchangedSince(id, copiedVolumes, keepMs);
    }),
    slowRoute('POST', '/:name/standby/confirm', async (id, request) => {
      const { roundId, ageMs } = validateBody(ConfirmDto, await request.json());
      return store.confirm(id, roundId, ageMs);
    }),
    slowRoute('POST', '/:name/standby/promote', async (id, request) => {
      const { volumes, afterLease = false } = validateBody(PromoteDto, await request.json());
      await store.promote(id, volumes, { afterLease });
      return null;
    }),
    slowRoute('POST', '/:name/standby/adopt-lease', async (standbyId, request) => {
      const { id, volumes, witness } = validateBody(LeaseDto, await request.json());
      return adoptLease({ id, volumes, standbyId, witness });
    }),
    slowRoute('POST', '/:name/standby/obstacle', async (id, request) => {
      const { ports, paths, volumes = [] } = validateBody(NeedsDto, await request.json());
      if (store.keepsChanging(id)) return `something keeps changing the copy in volumes/.standbys/${id}`;
      const fault = await whyNothingStarts(request.query.has('start'));
      if (fault !== undefined) return fault;
      for (const path of paths) {
        const kind = await kindOf(path, pathWaitMs);
        if (kind === 'missing') return `the host path ${path} does not exist`;
        if (kind === 'unreadable' || kind === 'silent') return `the host path ${path} cannot be read`;
      }
      for (const volume of volumes) {
        const refusal = await whyNotMounted(volume, request.query.has('start'));
        if (refusal !== undefined) return refusal;
      }
      if (ports.length === 0) return null;
      return network.requireFreePorts(ports).then(() => null, describeError);
    }),
    slowRoute('POST', '/:name/standby/directories', async (_id, request) => {
      const { paths } = validateBody(NeedsDto, await request.json());
      const answers: (boolean | null)[] = [];
      for (const path of paths) {
        const kind = await kindOf(path, pathWaitMs);
        if (kind === 'unreadable' || kind === 'silent') break;
        answers.push(kind === 'missing' ? null : kind === 'directory');
      }
      return answers;
    }),
    slowRoute('POST', '/:name/standby/kill', async (_id, request) => {
      await source.killUsers(validateBody(PromoteDto, await request.json()).volumes);
      return null;
    }),
    slowRoute('POST', '/:name/standby/unseal', async (_id, request) => {
      await source.unseal(validateBody(PromoteDto, await request.json()).volumes);
      return null;
    }),
    slowRoute('POST', '/:name/standby/whole', (id) => store.isWhole(id)),
    slowRoute('POST', '/:name/standby/age', (id) => store.ageOf(id)),
    slowRoute('POST', '/:name/standby/revoke', async (id, { query }) =>
      store.revokeLease(id, { isAutomatic: query.has('automatic') }),
    ),
    {
      method: 'POST',
      path: `${volumeCopies}/:standby/lease`,
      async handler({ params: { standby = '' }, query }, response) {
        await store.renewLease(
          standby,
          query.has('rebooting') ? 'reboot' : query.has('poweroff') ? 'poweroff' : undefined,
        );
        response.empty(204);
      },
    },
    slowRoute('POST', '/:name/standby/keep', async (id, request) => {
      const { suffix, only } = validateBody(KeepDto, await request.json());
      await store.keep(id, suffix, only);
      return null;
    }),
    slowRoute('POST', '/:name/standby/take-over', async (id, request) => {
      await store.takeOver(id, validateBody(TakeOverDto, await request.json()).volumes);
      return null;
    }),
    slowRoute('DELETE', '/:name/standby', async (id) => {
      source.forget(id);
      await store.discard(id);
      return null;
    }),
    {
      method: 'POST',
      path: `${volumeCopies}/:ticket/round`,
      async handler({ params: { ticket = '' }, query, caller, raw, signal }, response) {
        const send = source.redeem(ticket, caller.kind === 'node' ? caller.nodeId : undefined);
        const output = response.stream(200, {
          'Content-Type': 'application/octet-stream',
          Trailer: 'Verdict',
        });
        const verdict: SlowAnswer<RoundResult> = await send(
          query.has('described') ? raw : undefined,
          output,
          signal,
        ).then((result) => ({ result }), failedAnswer);
        output.addTrailers({ Verdict: encodeURIComponent(JSON.stringify(verdict)) });
        output.end();
      },
    },
  ];
}

function verdictOf({ trailers: { verdict } }: IncomingMessage): RoundResult {
  if (verdict === undefined)
    throw new EnxameError('unavailable', 'the connection to the source node was lost');
  const answer = JSON.parse(decodeURIComponent(verdict)) as SlowAnswer<RoundResult>;
  if ('result' in answer) return answer.result;
  throw sourceFailure(answer.error, { code: answer.code, fault: faultOfAnswer(answer) });
}
