/** The `/secrets` and `/configs` routes, which are the same for both. Only a config's data is ever returned. */
import { anyValue, findPayload, labelsMatch, parseFilters, parseObjectVersion } from '#libs/docker-api';
import {
  type Change,
  type ClusterStore,
  type ClusterView,
  type IdSource,
  type PayloadSpec,
} from '#libs/model';
import {
  Body,
  Controller,
  Delete,
  Get,
  HttpCode,
  Inject,
  Param,
  Post,
  Query,
  type Type,
} from '@nestjs/common';
import { bodyOf } from '../../api/edge/body.js';
import { proposeInSequence, requireSpecOf } from '../../api/edge/in-sequence.js';
import { presentMeta } from '../../api/edge/present.js';
import { idSourceToken, storeToken } from '../../api/edge/providers.js';
import { requireUsableByAll } from './password-file.js';
import { requireNotHeld } from '../services/payload-references.js';
import { checkPayload, checkPayloadUpdate, type PayloadNoun } from './payload-rules.js';
import { PayloadSpecDto } from './payload-spec.dto.js';
import {
  isNewVersion,
  isOldVersion,
  newVersionChanges,
  specPatch,
  type Payload,
} from './payload-versions.js';
import {
  Caller,
  inScope,
  Permission,
  requireInScope,
  seesValues,
  type Access,
} from '../../api/routing/index.js';

const filterNames = ['id', 'label', 'name', 'names'];
const tables = { secret: 'secrets', config: 'configs' } as const;

function present(access: Access, noun: PayloadNoun, payload: Payload): Record<string, unknown> {
  const { Data: data, Templating: templating, Name, Labels } = payload.spec;
  return {
    ...presentMeta(payload),
    Spec: {
      Name,
      Labels: Labels ?? {},
      ...(noun === 'config' && seesValues(access) ? { Data: data ?? '' } : {}),
      ...(templating === undefined ? {} : { Templating: templating }),
    },
  };
}

function payloadRoutes(noun: PayloadNoun): Type {
  const all = (view: ClusterView): Payload[] =>
    [...view[tables[noun]].all()].filter((payload) => !isOldVersion(payload));

  @Controller(tables[noun])
  class PayloadsController {
    constructor(
      @Inject(storeToken) private readonly store: ClusterStore,
      @Inject(idSourceToken) private readonly newId: IdSource,
    ) {}

    @Get()
    @Permission('viewer', { scoped: true })
    list(@Caller() access: Access, @Query('filters') text: string | undefined): unknown[] {
      const filters = parseFilters(text, filterNames);
      const matches = ({ id, spec }: Payload): boolean =>
        inScope(access, spec) &&
        anyValue(filters, 'id', (value) => id.startsWith(value)) &&
        anyValue(filters, 'name', (value) => spec.Name.startsWith(value)) &&
        anyValue(filters, 'names', (value) => spec.Name === value) &&
        labelsMatch(filters, 'label', spec.Labels);
      return all(this.store.view())
        .filter(matches)
        .map((payload) => present(access, noun, payload));
    }

    @Post('create')
    @Permission('deployer', { scoped: true })
    @HttpCode(201)
    async create(
      @Caller() access: Access,
      @Body(bodyOf(PayloadSpecDto)) spec: PayloadSpecDto,
    ): Promise<unknown> {
      requireInScope(access, noun, spec);
      access.policy?.checkNew(this.store.view(), noun, spec);
      checkPayload(noun, spec);
      const { Driver: _driver, ...own } = spec;
      const id = this.newId();
      await this.store.propose([{ op: 'put', table: tables[noun], object: { id, spec: own } } as Change]);
      return { ID: id };
    }

    @Get(':id')
    @Permission('viewer', { scoped: true })
    inspect(@Caller() access: Access, @Param('id') reference: string): unknown {
      return present(access, noun, this.#find(access, reference));
    }

    /** The store rejects the deletion while a service refers to the object. */
    @Delete(':id')
    @Permission('deployer', { scoped: true })
    @HttpCode(204)
    async remove(@Caller() access: Access, @Param('id') reference: string): Promise<void> {
      const payload = this.#find(access, reference);
      requireNotHeld(this.store.view(), noun, payload);
      await this.store.propose([{ op: 'delete', table: tables[noun], id: payload.id } as Change]);
    }

    @Post(':id/update')
    @Permission('deployer', { scoped: true })
    @HttpCode(200)
    async update(
      @Caller() access: Access,
      @Param('id') reference: string,
      @Query('version') versionText: string | undefined,
      @Body(bodyOf(PayloadSpecDto)) sent: PayloadSpecDto,
    ): Promise<void> {
      const version = parseObjectVersion(versionText);
      await proposeInSequence(this.store, () => {
        const payload = this.#find(access, reference);
        if (isNewVersion(payload, sent)) {
          requireSpecOf(payload, version);
          checkPayload(noun, sent);
          if (noun === 'secret') requireUsableByAll(this.store.view(), access, sent);
          const { Driver: _driver, ...spec } = sent;
          return newVersionChanges(this.store.view(), tables[noun], payload, { id: this.newId(), spec });
        }
        checkPayloadUpdate(payload.spec, sent);
        requireSpecOf(payload, version);
        const spec: PayloadSpec = { ...payload.spec, Labels: sent.Labels ?? {} };
        requireInScope(access, noun, spec);
        return [specPatch(tables[noun], payload, spec)];
      });
    }

    #find(access: Access, reference: string): Payload {
      const payload = findPayload(this.store.view(), noun, reference);
      requireInScope(access, noun, payload.spec);
      return payload;
    }
  }
  return PayloadsController;
}

export const SecretsController = payloadRoutes('secret');
export const ConfigsController = payloadRoutes('config');
