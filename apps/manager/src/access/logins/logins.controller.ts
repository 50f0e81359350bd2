import { attempt, ticketAlgorithm } from '#libs/gateway';
import {
  EnxameError,
  invalidArgument,
  labelValues,
  type Change,
  type ClusterStore,
  type ClusterView,
} from '#libs/model';
import { caFingerprint, certificatesIn } from '#libs/pki';
import { Body, Controller, Delete, Get, Inject, Param, Post, Put, Query } from '@nestjs/common';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { storeToken } from '../../api/edge/providers.js';
import { Caller, Operation, Permission, type Access } from '../../api/routing/index.js';
import { requireCluster } from '../../objects/swarm/swarm.presenter.js';
import { routesIn } from '../../traffic/gateway/cluster-routes.js';
import { HttpsListener } from '../tokens/https/https-listener.js';
import { scopeOf, tokenTable } from '../tokens/token-table.js';
import { audienceOf } from './job-logins.js';
import {
  grants,
  hasLogins,
  loginProviders,
  providerId,
  providerOf,
  trustRules,
  type Issuer,
} from './login-tables.js';
import { AddTrustRuleDto, GrantQueryDto, LoginsDto, SetGrantDto, SetLoginProviderDto } from './logins.dto.js';
import { discover } from './openid.js';
import { checkRule } from './rights.js';

@Controller('enxame/v1/logins')
export class LoginsController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(HttpsListener) private readonly listener: HttpsListener,
  ) {}

  @Get()
  @Permission('admin')
  @Operation({
    summary: 'Show the provider for people, their grants, and the trust rules for jobs',
    response: LoginsDto,
  })
  async getLogins(): Promise<LoginsDto> {
    const view = this.store.view();
    const { issuer, clientId, host } = providerOf(view) ?? {};
    return {
      issuer,
      clientId,
      host,
      grants: Array.from(grants.rows(view).all(), ({ id: who, role, stacks }) => ({ who, role, stacks })),
      rules: Array.from(trustRules.rows(view).all(), ({ id: name, issuer, claims, role, stacks }) => ({
        name,
        issuer,
        claims,
        role,
        stacks,
      })),
      audience: audienceOf(view),
      caFingerprint: caFingerprint(requireCluster(view).rootCa.certificatePem),
      url: await this.listener.update().catch(() => undefined),
    };
  }

  @Put('provider')
  @Permission('admin')
  @Operation({
    summary: 'Let people log in through an OpenID provider. Ends the logins that exist',
    response: LoginsDto,
  })
  async setLoginProvider(@Body() body: SetLoginProviderDto): Promise<LoginsDto> {
    const { clientId, clientSecret, scope, groupsClaim = 'groups' } = body;
    const settings = {
      ...issuerOf(body),
      clientId,
      clientSecret,
      scope,
      groupsClaim,
      host: freeHost(this.store.view(), body.host),
    };
    if (clientId === '' || clientSecret === '')
      throw invalidArgument("the client's ID and secret must not be empty");
    if (scope?.split(' ').includes('openid') === false)
      throw invalidArgument('invalid --scope: it must include openid');
    await discover(settings);
    const pair = generateKeyPairSync('ed25519');
    const [privateKey, publicKey] = [pair.privateKey, pair.publicKey].map((key) =>
      JSON.stringify({ ...key.export({ format: 'jwk' }), alg: ticketAlgorithm }),
    ) as [string, string];
    const fields = { ...settings, privateKey, publicKey, cookieKey: randomBytes(32).toString('base64url') };
    return this.#change((view) => {
      const stored = providerOf(view);
      return [
        stored ? loginProviders.patch(stored, fields) : loginProviders.put({ id: providerId, ...fields }),
        ...endedTokens(view, isGrant),
      ];
    });
  }

  @Delete('provider')
  @Permission('admin')
  @Operation({
    summary: "End people's logins. Sites with a login then admit nobody. The grants stay",
    response: LoginsDto,
  })
  removeLoginProvider(): Promise<LoginsDto> {
    return this.#change((view) =>
      providerOf(view) ? [loginProviders.delete(providerId), ...endedTokens(view, isGrant)] : [],
    );
  }

  @Put('grants')
  @Permission('admin')
  @Operation({ summary: 'Give a group or a user a role, or replace theirs', response: LoginsDto })
  setGrant(@Caller() access: Access, @Body() body: SetGrantDto): Promise<LoginsDto> {
    const [id, fields] = [principalOf(access, body.who), { role: body.role, stacks: scopeOf(body) }];
    return this.#change((view) => {
      const stored = grants.rows(view).get(id);
      if (stored === undefined) return [grants.put({ id, ...fields })];
      const isSame = stored.role === fields.role && stored.stacks?.join() === fields.stacks?.join();
      return isSame ? [] : [grants.patch(stored, fields), ...endedTokens(view, (each) => each === id)];
    });
  }

  @Delete('grants')
  @Permission('admin')
  @Operation({ summary: 'Remove a grant, and the tokens that came from it', response: LoginsDto })
  removeGrant(@Caller() access: Access, @Query() { who }: GrantQueryDto): Promise<LoginsDto> {
    const id = principalOf(access, who);
    if (grants.rows(this.store.view()).get(id) === undefined)
      throw new EnxameError('not-found', `${id} has no grant`);
    return this.#change((view) => [grants.delete(id), ...endedTokens(view, (each) => each === id)]);
  }

  @Post('rules')
  @Permission('admin')
  @Operation({ summary: "Let a pipeline's jobs log in with the tokens of their issuer", response: LoginsDto })
  addTrustRule(@Caller() access: Access, @Body() body: AddTrustRuleDto): Promise<LoginsDto> {
    const { name: id, role, claims } = body;
    access.audit.object = `trust rule ${id}`;
    const rule = { id, ...issuerOf(body), claims: { ...claims }, role, stacks: scopeOf(body) };
    checkRule(rule);
    return this.#change(() => [trustRules.put(rule)]);
  }

  @Delete('rules/:name')
  @Permission('admin')
  @Operation({ summary: 'Remove a trust rule, and the tokens that came from it', response: LoginsDto })
  removeTrustRule(@Caller() access: Access, @Param('name') name: string): Promise<LoginsDto> {
    access.audit.object = `trust rule ${name}`;
    if (trustRules.rows(this.store.view()).get(name) === undefined)
      throw new EnxameError('not-found', `there is no trust rule ${name}`);
    return this.#change((view) => [trustRules.delete(name), ...endedTokens(view, (each) => each === name)]);
  }

  async #change(plan: (view: ClusterView) => Change[]): Promise<LoginsDto> {
    const old = [...this.store.view().nodes.all()].find(
      ({ description }) => !description.features?.includes('logins'),
    );
    if (old && !hasLogins(this.store.view()))
      throw new EnxameError(
        'failed-precondition',
        `logins need Enxame 0.10.0 on every node, and ${old.description.hostname} is older: run "enxame upgrade"`,
      );
    await proposeInSequence(this.store, () => plan(this.store.view()));
    return this.getLogins();
  }
}

const isGrant = (id: string): boolean => id.includes(':');

function endedTokens(view: ClusterView, isEnded: (grantOrRule: string) => boolean): Change[] {
  return [...tokenTable.rows(view).all()]
    .filter(({ grantedBy }) => grantedBy?.some(isEnded))
    .map(({ id }) => tokenTable.delete(id));
}

function principalOf(access: Access, who: string): string {
  const { value } = attempt(() => labelValues.principal(who));
  if (value === undefined) throw invalidArgument('a grant is for group:NAME or user:MAIL');
  access.audit.object = `grant for ${value}`;
  return value;
}

function issuerOf({ issuer, ca }: { issuer: string; ca?: string }): Issuer {
  if (!/^https:\/\/[^\s@?#]+$/.test(issuer) || !URL.canParse(issuer) || issuer.includes('/.well-known/'))
    throw invalidArgument(
      'invalid --issuer: it must be an https:// URL such as https://id.example.com, without /.well-known/',
    );
  if (ca !== undefined && certificatesIn(ca).length === 0)
    throw invalidArgument('invalid --ca: it contains no PEM certificate');
  return { issuer, caPem: ca && certificatesIn(ca).join('\n') };
}

function freeHost(view: ClusterView, given: string): string {
  const { value: host } = attempt(() => labelValues.hostName(given.trim()));
  if (host === undefined || host.includes('*'))
    throw invalidArgument('invalid --host: it must be a host name such as admin.example.com');
  const user = [...routesIn(view).all()].find(({ statuses }) =>
    statuses.some(({ hosts }) => hosts.includes(host)),
  );
  if (user)
    throw new EnxameError(
      'conflict',
      `service ${user.service.name} has the host name ${host}. Give the dashboard one of its own`,
    );
  return host;
}
