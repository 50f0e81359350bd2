import { describeError, EnxameError, type ClusterStore, type IdSource } from '#libs/model';
import { apiTokenSecretBytes, caFingerprint, createApiToken, hashApiToken } from '#libs/pki';
import { Body, Controller, Delete, Get, HttpCode, Inject, Param, Post } from '@nestjs/common';
import {
  clockToken,
  idSourceToken,
  randomToken,
  storeToken,
  type RandomBytes,
} from '../../api/edge/providers.js';
import { Caller, Operation, Permission, type Access } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { requireCluster } from '../../objects/swarm/swarm.presenter.js';
import { HttpsListener } from './https/https-listener.js';
import { scopeOf, tokenTable, type Token } from './token-table.js';
import { CreatedTokenDto, CreateTokenDto, IdentityDto, TokenListDto, type TokenDto } from './token.dto.js';

@Controller('enxame/v1')
export class TokensController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(randomToken) private readonly randomBytes: RandomBytes,
    @Inject(HttpsListener) private readonly listener: HttpsListener,
  ) {}

  @Get('whoami')
  @Permission('viewer', { scoped: true })
  @Operation({ summary: "Show the caller's token name, role and stacks", response: IdentityDto })
  whoami(@Caller() { token, role, stacks }: Access): IdentityDto {
    return { name: token?.name, role, stacks: stacks && [...stacks] };
  }

  @Get('tokens')
  @Permission('admin')
  @Operation({ summary: 'List API tokens', response: TokenListDto })
  listTokens(): TokenListDto {
    const items = [...tokenTable.rows(this.store.view()).all()].map(present);
    return { items: items.sort((a, b) => (a.name < b.name ? -1 : 1)) };
  }

  @Post('tokens')
  @Permission('admin')
  @Operation({ summary: 'Create an API token', response: CreatedTokenDto })
  async createToken(@Caller() access: Access, @Body() body: CreateTokenDto): Promise<CreatedTokenDto> {
    const { name, role, expiresInSeconds } = body;
    const stacks = scopeOf(body);
    access.audit.object = `token ${name} (${[role, ...(stacks ?? [])].join(', ')})`;
    const root = requireCluster(this.store.view()).rootCa.certificatePem;
    const secret = createApiToken(root, this.randomBytes(apiTokenSecretBytes));
    const createdAtMs = this.clock.nowMs();
    const row = {
      id: this.newId<never>(),
      name,
      role,
      hash: hashApiToken(secret),
      ...(stacks && { stacks }),
      ...(expiresInSeconds && { expiresAtMs: createdAtMs + expiresInSeconds * 1_000 }),
    };
    await this.store.propose([tokenTable.put(row)]);
    const listening = await this.listener.update().then(
      (url) => ({ url, warnings: [] }),
      (error: unknown) => ({ warnings: [describeError(error)] }),
    );
    return {
      ...present({ ...row, createdAtMs }),
      token: secret,
      caFingerprint: caFingerprint(root),
      ...listening,
    };
  }

  @Delete('tokens/:name')
  @HttpCode(204)
  @Permission('admin')
  @Operation({ summary: 'Remove an API token and close its connections' })
  async removeToken(@Caller() access: Access, @Param('name') name: string): Promise<void> {
    const token = tokenTable.find(this.store.view(), 'name', name);
    if (token === undefined) throw new EnxameError('not-found', `token ${name} not found`);
    access.audit.object = `token ${name}`;
    await this.store.propose([tokenTable.delete(token.id)]);
  }
}

function present(token: Omit<Token, 'version' | 'updatedAtMs'>): TokenDto {
  const { id, name, role, stacks, createdAtMs, expiresAtMs } = token;
  const expiresAt = expiresAtMs === undefined ? undefined : new Date(expiresAtMs).toISOString();
  return { id, name, role, stacks, createdAt: new Date(createdAtMs).toISOString(), expiresAt };
}
