/** What `enxame deploy --preview` does beside an ordinary deployment. */
import type { ApiClient, Operations } from '#libs/api-client';
import { previewStack, volumesToCopy, type Project, type Stack } from '#libs/compose';
import { previewAllowances, previewStackOf, settingsOf, type PreviewAllowance } from '#libs/model';
import { linkLines, untilOpen, untilRemoved, type Preview } from '../previews/previews.js';
import { retryDuringOutage } from '../retry-outage.js';
import { origin } from '../stacks/deployments.js';
import { UserError } from '../user-error.js';
import type { DeployOptions } from './options.js';
import { projectReader } from './read-project.js';
import type { Terminal } from './terminal.js';

export class PreviewDeployment {
  readonly #api: ApiClient;
  readonly #options: DeployOptions;
  readonly #terminal: Terminal;
  #request!: Operations['reservePreview']['request'];
  #preview: Preview | undefined;
  /** This command has created the preview, and nothing has been put into it. */
  #isUnused = false;

  constructor(api: ApiClient, options: DeployOptions, terminal: Terminal) {
    this.#api = api;
    this.#options = options;
    this.#terminal = terminal;
  }

  /** Loads the project twice: for its name, and then under the name of the preview's stack. */
  async readProject(): Promise<Project> {
    const {
      preview: name = '',
      projectName,
      profile = process.env['COMPOSE_PROFILES']?.split(',') ?? [],
      expires,
    } = this.#options;
    const read = projectReader({ ...this.#options, profile: [...profile, 'preview'] });
    const variablesFor = (domain: string) => ({ ENXAME_PREVIEW: name, ENXAME_PREVIEW_DOMAIN: domain });
    const project = projectName ?? read(undefined, variablesFor('invalid')).name;
    const { projects, items } = await this.#api.call('listPreviews');
    const { domain } =
      [...items.filter((each) => each.name === name), ...projects].find((each) => each.project === project) ??
      {};
    if (domain === undefined)
      throw new UserError(
        `previews of ${project} are not enabled, or not for this token. An admin can run: enxame preview enable ${project} --domain DOMAIN`,
      );
    if (!/^[a-z\d]+(-[a-z\d]+)*$/.test(name))
      throw new UserError("a preview's name has lower-case letters, digits and single dashes, such as pr-42");
    this.#request = {
      params: { project, name },
      body: { volumes: [], expiresInSeconds: expires, client: origin().client },
    };
    return read(previewStackOf(project, name), variablesFor(domain));
  }

  /** Creates the preview if necessary, even for a dry run, because the cluster admits its services only once it exists. */
  async reserve(stack: Stack, isPlanOnly: boolean): Promise<Stack> {
    this.#request.body.volumes = volumesToCopy(stack);
    this.#request.body.hasScrub = stack.services.some(({ spec }) => settingsOf(spec).preview.isScrub);
    this.#preview = await this.#api.call('reservePreview', this.#request);
    this.#isUnused = this.#preview.isNew === true;
    if (this.#preview.state === 'failed' && !isPlanOnly) await this.prepare();
    this.#preview = await untilOpen(this.#api, this.#preview, this.#terminal);
    return previewStack(stack, this.#preview, this.#preview.password!);
  }

  /** The volumes that are about to get a copy. */
  get coming(): string[] {
    return this.#preview!.copiedAt === undefined ? this.#preview!.copies : [];
  }

  planLines(): string[] {
    const { dataFrom, allows } = this.#preview!;
    const dropped = previewAllowances.filter((each) => !allows.includes(each)).map((each) => words[each]);
    return [
      ...(this.coming.length === 0
        ? []
        : [
            `These volumes get a copy of the data of ${dataFrom}: ${this.coming.join(', ')}`,
            `The copy has the database passwords of ${dataFrom}. Give the preview the same ones, or set others in a job with the label enxame.preview.scrub=true.`,
          ]),
      ...(dropped.length === 0
        ? []
        : [`A preview has no ${new Intl.ListFormat('en-GB', { type: 'disjunction' }).format(dropped)}.`]),
    ];
  }

  /** Renews the preview's lifetime, and waits for its data. */
  async prepare(): Promise<void> {
    const begun = await retryDuringOutage(() => this.#api.call('preparePreview', this.#request));
    this.#isUnused = false;
    this.#preview = await untilOpen(this.#api, begun, this.#terminal);
  }

  async printLinks(): Promise<void> {
    this.#terminal.print(...linkLines(await this.#api.call('getPreview', { params: this.#request.params })));
  }

  /** If this fails, the cluster removes the empty preview by itself. */
  async removeIfUnused(): Promise<void> {
    if (!this.#isUnused) return;
    const { params } = this.#request;
    const remove = async (): Promise<void> => {
      const { state, copiedAt } = await this.#api.call('getPreview', { params });
      if (state !== 'open' || copiedAt !== undefined) return;
      await this.#api.call('removePreview', { params });
      await untilRemoved(this.#api, params);
    };
    await remove().catch(() => undefined);
  }
}

const words = {
  outgoing: 'outgoing traffic',
  cron: 'scheduled runs',
  ports: 'published ports',
  backups: 'backups',
  standbys: 'standbys',
  alerts: 'alerts',
} satisfies Record<PreviewAllowance, string>;
