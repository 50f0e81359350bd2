import {
  allPreviewsOf,
  EnxameError,
  invalidArgument,
  previewStackOf,
  settingsOf,
  type Change,
  type ClusterStore,
  type ClusterView,
} from '#libs/model';
import { Body, Controller, Delete, Get, HttpCode, Inject, Param, Post, Put } from '@nestjs/common';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { clockToken, randomToken, storeToken, type RandomBytes } from '../../api/edge/providers.js';
import {
  authorOf,
  Caller,
  forbidden,
  hasRole,
  Operation,
  Permission,
  type Access,
} from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { copiesOf, releaseOf } from './preview-data.js';
import { owns, previewPolicies, previews, type Preview } from './preview-tables.js';
import { PreviewDto, PreviewListDto, PreviewRequestDto } from './previews.dto.js';
import { refusal } from '../refusal.js';

const lifeSecondsDefault = 3 * 86_400;

const reaches = ({ stacks }: Access, project: string): boolean =>
  stacks?.includes(allPreviewsOf(project)) ?? true;

@Controller('enxame/v1/previews')
export class PreviewsController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(randomToken) private readonly randomBytes: RandomBytes,
  ) {}

  @Get()
  @Permission('viewer', { scoped: true })
  @Operation({ summary: 'List the previews, and the projects that may have some', response: PreviewListDto })
  listPreviews(@Caller() access: Access): PreviewListDto {
    const view = this.store.view();
    const policies = [...previewPolicies.rows(view).all()].filter(({ id }) => reaches(access, id));
    return {
      items: policies
        .flatMap(({ id }) => previews.where(view, 'project', id))
        .map((row) => present(view, access, row)),
      projects: policies.map(({ id, previewsMax, terms }) => ({
        project: id,
        domain: terms.domain,
        dataFrom: terms.dataFrom,
        max: previewsMax,
      })),
    };
  }

  @Get(':project/:name')
  @Permission('viewer', { scoped: true })
  @Operation({ summary: 'Get a preview', response: PreviewDto })
  getPreview(
    @Caller() access: Access,
    @Param('project') project: string,
    @Param('name') name: string,
  ): PreviewDto {
    return present(this.store.view(), access, this.#find(access, project, name));
  }

  @Put(':project/:name')
  @Permission('deployer', { scoped: true })
  @Operation({
    summary: 'Create an empty preview unless it exists, so that its stack can be planned and built',
    response: PreviewDto,
  })
  async reservePreview(
    @Caller() access: Access,
    @Param('project') project: string,
    @Param('name') name: string,
    @Body() body: PreviewRequestDto,
  ): Promise<PreviewDto> {
    const id = stackOf(access, project, name);
    const isMissing = (): boolean => previews.rows(this.store.view()).get(id) === undefined;
    let isNew = false;
    if (isMissing())
      await proposeInSequence(this.store, () => {
        isNew = isMissing();
        return isNew ? this.#planNew(access, project, name, body) : [];
      });
    const row = { ...this.#find(access, project, name), volumes: body.volumes };
    return { ...present(this.store.view(), access, row), isNew };
  }

  @Post(':project/:name/prepare')
  @HttpCode(200)
  @Permission('deployer', { scoped: true })
  @Operation({
    summary:
      "Renew a preview's lifetime, and start the copy of its data unless it has one. Deploy once its state is open",
    response: PreviewDto,
  })
  preparePreview(
    @Caller() access: Access,
    @Param('project') project: string,
    @Param('name') name: string,
    @Body() body: PreviewRequestDto,
  ): Promise<PreviewDto> {
    return this.#change(access, project, name, (row) => ({
      expiresAtMs: this.#expiryOf(body),
      ...(row.state !== 'filling' && { volumes: body.volumes }),
      ...(body.hasScrub && { terms: { ...row.terms, requiresScrub: true } }),
      ...(row.data === undefined && this.#refill(row)),
    }));
  }

  @Post(':project/:name/reset')
  @HttpCode(200)
  @Permission('deployer', { scoped: true })
  @Operation({
    summary: "Start to replace a preview's data with a fresh copy. Its last deployment is then repeated",
    response: PreviewDto,
  })
  resetPreview(
    @Caller() access: Access,
    @Param('project') project: string,
    @Param('name') name: string,
  ): Promise<PreviewDto> {
    return this.#change(access, project, name, (row) => this.#refill(row));
  }

  @Delete(':project/:name')
  @HttpCode(204)
  @Permission('deployer', { scoped: true })
  @Operation({ summary: 'Start to remove a preview with all that it owns' })
  async removePreview(
    @Caller() access: Access,
    @Param('project') project: string,
    @Param('name') name: string,
  ): Promise<void> {
    await proposeInSequence(this.store, () => {
      const row = this.#find(access, project, name);
      return row.state === 'removing'
        ? []
        : [previews.patch(row, { state: 'removing', text: undefined, awaitsNode: undefined })];
    });
  }

  #planNew(access: Access, project: string, name: string, body: PreviewRequestDto): Change[] {
    const view = this.store.view();
    const policy = previewPolicies.rows(view).get(project);
    if (policy === undefined)
      throw refusal(
        `previews of ${project} are not enabled. An admin can run: enxame preview enable ${project} --domain DOMAIN`,
      );
    const { previewsMax, terms } = policy;
    // Do not count a preview whose removal only waits for a lost node, so that it does not block new ones.
    const others = previews
      .where(view, 'project', project)
      .filter(({ state, awaitsNode }) => !(state === 'removing' && awaitsNode));
    if (others.length >= previewsMax)
      throw new EnxameError(
        'resource-exhausted',
        `${project} may have ${previewsMax} previews, and has ${others.map((each) => each.name).join(', ')}. Remove one with "enxame preview rm"`,
      );
    return [
      // This patch makes the second of two concurrent requests conflict, and so count the previews again.
      previewPolicies.patch(policy, { previewsMax }),
      previews.put({
        id: previewStackOf(project, name),
        project,
        name,
        terms,
        author: authorOf(access) + (body.client ? ` (${body.client.slice(0, 100)})` : ''),
        password: Buffer.from(this.randomBytes(16)).toString('hex'),
        expiresAtMs: this.#expiryOf(body),
        state: 'open',
        volumes: body.volumes,
      }),
    ];
  }

  #refill(row: Readonly<Preview>): Partial<Preview> {
    if (row.state === 'filling') return {};
    const release = row.state === 'open' ? releaseOf(this.store.view(), row) : row.release;
    return { state: 'filling', text: undefined, data: undefined, release };
  }

  #expiryOf({ expiresInSeconds = lifeSecondsDefault }: PreviewRequestDto): number {
    return this.clock.nowMs() + expiresInSeconds * 1_000;
  }

  async #change(
    access: Access,
    project: string,
    name: string,
    fieldsOf: (row: Readonly<Preview>) => Partial<Preview>,
  ): Promise<PreviewDto> {
    await proposeInSequence(this.store, () => {
      const row = this.#find(access, project, name);
      if (row.state === 'removing')
        throw refusal(`preview ${name} is being removed${row.text ? ` (${row.text})` : ''}`);
      return [previews.patch(row, fieldsOf(row))];
    });
    return this.getPreview(access, project, name);
  }

  #find(access: Access, project: string, name: string): Readonly<Preview> {
    const row = previews.rows(this.store.view()).get(stackOf(access, project, name));
    if (row === undefined) throw new EnxameError('not-found', `${project} has no preview ${name}`);
    return row;
  }
}

function stackOf(access: Access, project: string, name: string): string {
  access.audit.object = `preview ${name} of ${project}`;
  if (!reaches(access, project))
    throw forbidden(
      access,
      `may not use the previews of ${project}: that needs a token with --previews-of ${project}`,
    );
  if (!/^[a-z\d]+(?:-[a-z\d]+)*$/.test(name) || name.length > 24)
    throw invalidArgument(
      "a preview's name has up to 24 lower-case letters, digits and single dashes, such as pr-42",
    );
  return previewStackOf(project, name);
}

function present(view: ClusterView, access: Access, row: Readonly<Preview>): PreviewDto {
  const { id: stack, project, name, state, text, author, data, terms } = row;
  const { domain, dataFrom, memoryBytes, allows, login } = terms;
  const sites = [...view.services.all()].flatMap(
    ({ spec }) => (owns(row, spec.Name) && settingsOf(spec).http.sites) || [],
  );
  const timeOf = (ms: number): string => new Date(ms).toISOString();
  return {
    project,
    name,
    stack,
    state,
    text,
    author,
    domain,
    dataFrom,
    memoryBytes,
    allows,
    login,
    awaitsNode: row.awaitsNode === true,
    urls: sites
      .map(({ host, path }) => `https://${host}${path}`)
      .sort((a, b) => a.length - b.length || a.localeCompare(b)),
    password: hasRole(access, 'deployer') ? row.password : undefined,
    createdAt: timeOf(row.createdAtMs),
    expiresAt: timeOf(row.expiresAtMs),
    copiedAt: data && timeOf(data.takenAtMs),
    copies: (data?.copies ?? copiesOf(view, row)).map(({ volume }) => volume),
    sizeBytes: data?.copies.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) ?? 0,
  };
}
