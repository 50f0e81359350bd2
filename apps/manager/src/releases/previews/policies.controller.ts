import { attempt } from '#libs/gateway';
import {
  EnxameError,
  invalidArgument,
  labelValues,
  previewStackOf,
  serviceLabels,
  settingsOf,
  stackLabel,
  type ClusterStore,
  type ClusterView,
} from '#libs/model';
import { referenceTo, servicesMounting, volumeLocations } from '#libs/orchestrator';
import { Body, Controller, Delete, HttpCode, Inject, Param, Put } from '@nestjs/common';
import { storeToken } from '../../api/edge/providers.js';
import { Caller, Operation, Permission, type Access } from '../../api/routing/index.js';
import { NodeVolumes } from '../../data/volumes/node-volumes.js';
import { previewPolicies, previews, type PreviewTerms } from './preview-tables.js';
import { PreviewPolicyDto } from './previews.dto.js';
import { refusal } from '../refusal.js';

const listMsMax = 40_000;

@Controller('enxame/v1/preview-policies')
export class PreviewPoliciesController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(NodeVolumes) private readonly nodes: NodeVolumes,
  ) {}

  @Put(':project')
  @HttpCode(204)
  @Permission('admin')
  @Operation({ summary: 'Allow previews of a project, or replace its policy. Existing previews keep theirs' })
  async setPreviewPolicy(
    @Caller() access: Access,
    @Param('project') project: string,
    @Body() body: PreviewPolicyDto,
  ): Promise<void> {
    access.audit.object = `previews of ${project}`;
    const view = this.store.view();
    if (!/^[a-z\d]+(?:[-_][a-z\d]+)*$/.test(project) || project.length > 30)
      throw invalidArgument(
        'a project with previews needs a name of up to 30 lower-case letters, digits and single dashes or underscores',
      );
    const terms = termsOf(view, body);
    const old = [...view.nodes.all()].find(({ description }) => !description.features?.includes('previews'));
    if (old)
      throw refusal(
        `previews need Enxame 0.10.0 on every node, and ${old.description.hostname} is older: run "enxame upgrade"`,
      );
    const sharing = [...previewPolicies.rows(view).all()].find(
      ({ id, terms: { domain } }) => id !== project && domain === terms.domain,
    );
    if (sharing)
      throw new EnxameError(
        'conflict',
        `the previews of ${sharing.id} have the domain ${terms.domain}. Choose another`,
      );
    const stored = previewPolicies.rows(view).get(project);
    if (stored === undefined) await this.#requireUnused(view, previewStackOf(project, ''));
    const fields = { previewsMax: body.max ?? 5, terms };
    await this.store.propose([
      stored ? previewPolicies.patch(stored, fields) : previewPolicies.put({ id: project, ...fields }),
    ]);
  }

  @Delete(':project')
  @HttpCode(204)
  @Permission('admin')
  @Operation({ summary: 'Allow no more previews of a project. Refused while it has any' })
  async removePreviewPolicy(@Caller() access: Access, @Param('project') project: string): Promise<void> {
    access.audit.object = `previews of ${project}`;
    const view = this.store.view();
    const policy = previewPolicies.rows(view).get(project);
    if (policy === undefined) throw new EnxameError('not-found', `previews of ${project} are not enabled`);
    const names = previews.where(view, 'project', project).map(({ name }) => name);
    if (names.length > 0)
      throw refusal(
        `${project} still has previews. First run: enxame preview rm -p ${project} ${names.join(' ')}`,
      );
    await this.store.propose([previewPolicies.delete(project, policy.version)]);
  }

  /** Throws if any object has the prefix, because a preview would take it over and later remove it. */
  async #requireUnused(view: ClusterView, prefix: string): Promise<void> {
    const up = [...view.nodes.all()].filter(({ status }) => status.state !== 'down');
    const volumes = await Promise.all(
      up.map((node) => this.nodes.list(referenceTo(node), AbortSignal.timeout(listMsMax))),
    );
    const taken = [
      ...[view.services, view.networks, view.secrets, view.configs].flatMap((table) =>
        [...table.all()].map(({ spec }) => spec.Name),
      ),
      ...Array.from(volumeLocations.rows(view).all(), ({ volume }) => volume),
      ...volumes.flat().map(({ name }) => name),
    ].find((name) => name.startsWith(prefix));
    if (taken !== undefined)
      throw new EnxameError(
        'conflict',
        `previews need the names that begin with ${prefix}, and ${taken} exists`,
      );
  }
}

function termsOf(view: ClusterView, body: PreviewPolicyDto): PreviewTerms {
  const { dataFrom, memoryBytes = 2 ** 30, allows = [], requiresScrub = false, scrub, login } = body;
  const { http } = settingsOf({ Labels: { [serviceLabels.http.login.name]: login ?? 'off' } });
  if (login !== undefined && http.login === undefined)
    throw invalidArgument('invalid --login: expected group:NAME or user:MAIL, separated by commas');
  const { value: domain, error } = attempt(() => labelValues.hostName(body.domain.trim()));
  if (domain === undefined || !/^[^*]{1,180}$/.test(domain))
    throw invalidArgument(
      `invalid --domain: ${error ?? 'give it without "*.", such as preview.example.net'}`,
    );
  if (
    dataFrom !== undefined &&
    ![...view.services.all()].some(({ spec }) => spec.Labels?.[stackLabel] === dataFrom)
  )
    throw invalidArgument(`invalid --data-from: there is no stack ${dataFrom}`);
  if ((scrub || requiresScrub) && dataFrom === undefined) throw invalidArgument('a scrub needs --data-from');
  if (scrub && !(scrub.image && scrub.command && scrub.volumes.length > 0))
    throw invalidArgument('a scrub in the policy needs --scrub-image, --scrub-command and --scrub-volume');
  const unknown = scrub?.volumes.find((key) => servicesMounting(view, `${dataFrom}_${key}`).length === 0);
  if (unknown !== undefined)
    throw invalidArgument(`invalid --scrub-volume: no service mounts ${dataFrom}_${unknown}`);
  return { domain, dataFrom, memoryBytes, allows, login, requiresScrub, scrub: scrub && { ...scrub } };
}
