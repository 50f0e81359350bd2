/** `enxame preview`. */
import type { ApiClient, Operations } from '#libs/api-client';
import { formatBytes, formatSpan, previewUser } from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';
import { apiClient } from '../api.js';
import { unless } from '../deploy/existing-data.js';
import { Terminal } from '../deploy/terminal.js';
import { aligned } from '../output.js';
import { printJson } from '../print-json.js';
import { retryDuringOutage } from '../retry-outage.js';
import { watchToEnd } from '../stacks/watch.js';
import { UserError } from '../user-error.js';
import { readDeployment } from '../stacks/deployments.js';

export type Preview = Operations['getPreview']['response'];
type Policy = Operations['setPreviewPolicy']['request']['body'];

const pollMs = 200;
const spanOf = (ms: number): string => formatSpan(Math.max(0, ms), Math.round);

interface EnableOptions extends Pick<Policy, 'domain' | 'dataFrom' | 'max' | 'login'> {
  memory?: number;
  allow?: Policy['allows'];
  requireScrub?: true;
  scrubImage?: string;
  scrubCommand?: string;
  scrubVolume?: string[];
}

export async function enablePreviews(project: string, options: EnableOptions): Promise<void> {
  const {
    domain,
    dataFrom,
    max,
    scrubImage: image = '',
    scrubCommand: command = '',
    scrubVolume: volumes = [],
  } = options;
  const scrub = image || command || volumes.length > 0 ? { image, command, volumes } : undefined;
  const body = {
    domain,
    dataFrom,
    max,
    scrub,
    memoryBytes: options.memory,
    allows: options.allow,
    login: options.login,
    requiresScrub: options.requireScrub,
  };
  await apiClient().call('setPreviewPolicy', { params: { project }, body });
  const readable = scrub ? `what the scrub leaves of the data of ${dataFrom}` : `the data of ${dataFrom}`;
  console.log(
    [
      `Previews of ${project} are enabled. Point *.${domain} at your gateways.`,
      dataFrom ? `Whoever deploys a preview can read ${readable}.` : 'They start with empty volumes.',
      `To create a token for them: enxame token create ${project}-previews --previews-of ${project}`,
    ].join('\n'),
  );
}

export async function disablePreviews(project: string): Promise<void> {
  await apiClient().call('removePreviewPolicy', { params: { project } });
  console.log(`Previews of ${project} are disabled.`);
}

export async function listPreviews({ json }: { json: boolean }): Promise<void> {
  const list = await apiClient().call('listPreviews');
  if (json) return printJson(list);
  if (list.projects.length === 0)
    return console.log('No project has previews enabled. See "enxame preview enable --help".');
  if (list.items.length === 0)
    return console.log('There are no previews. To create one: enxame deploy --preview NAME');

  const rows = list.items.map((each) => [
    each.project,
    each.name,
    each.state,
    each.urls[0] ?? '-',
    spanOf(Date.now() - Date.parse(each.createdAt)),
    spanOf(Date.parse(each.expiresAt) - Date.now()),
    each.copiedAt && each.copies.length > 0 ? formatBytes(each.sizeBytes) : '-',
    each.author,
  ]);
  const notes = list.items.flatMap(({ name, text }) => (text ? [[`${name}:`, text]] : []));
  const header = ['PROJECT', 'NAME', 'STATE', 'LINK', 'AGE', 'EXPIRES IN', 'COPIED', 'AUTHOR'];
  console.log(
    [...aligned([header, ...rows]), ...(notes.length > 0 ? ['', ...aligned(notes)] : [])].join('\n'),
  );
}

export async function resetPreview(name: string, { projectName }: { projectName?: string }): Promise<void> {
  const [api, terminal] = [apiClient(), new Terminal(process.stdout)];
  const params = await find(api, name, projectName);
  if (params === undefined) throw new UserError(`there is no preview ${name}. See "enxame preview ls"`);
  const { stack } = await untilOpen(api, await api.call('resetPreview', { params }), terminal);
  const deployment = await unless(404, readDeployment(api, stack, 'latest'));
  if (deployment) await watchToEnd(api, deployment, terminal, {});
  terminal.print(...linkLines(await api.call('getPreview', { params })));
}

/** A preview that is gone already is no error, because a pipeline may close it after it has expired. */
export async function removePreviews(
  names: string[],
  { projectName }: { projectName?: string },
): Promise<void> {
  const [api, terminal] = [apiClient(), new Terminal(process.stdout)];
  for (const name of names) {
    const params = await find(api, name, projectName);
    if (params === undefined) terminal.print(`There is no preview ${name}.`);
    else {
      await unless(
        404,
        retryDuringOutage(() => api.call('removePreview', { params })),
      );
      const left = await untilRemoved(api, params, terminal);
      terminal.print(
        left?.state === 'removing'
          ? `Preview ${name} is stopped, but a node that is down may still have its data. The cluster removes that when the node returns.`
          : `Preview ${name} is removed.`,
      );
    }
  }
}

async function find(
  api: ApiClient,
  name: string,
  project: string | undefined,
): Promise<Pick<Preview, 'project' | 'name'> | undefined> {
  const { items, projects } = await api.call('listPreviews');
  const known = projects.map((each) => each.project);
  if (project === undefined ? known.length > 1 : !known.includes(project))
    throw new UserError(`name a project with -p. You can use the previews of: ${known.join(', ') || 'none'}`);
  const found = items.find((each) => each.name === name && each.project === (project ?? each.project));
  return found && { project: found.project, name };
}

/** Prints what the cluster does, until `isDone`. Returns undefined if the preview is gone. */
async function follow(
  api: ApiClient,
  { project, name }: Pick<Preview, 'project' | 'name'>,
  terminal: Terminal | undefined,
  isDone: (preview: Preview) => boolean,
): Promise<Preview | undefined> {
  for (let said: string | undefined; ; await sleep(pollMs)) {
    const preview = await unless(
      404,
      retryDuringOutage(() => api.call('getPreview', { params: { project, name } })),
    );
    if (preview?.text && preview.text !== said && preview.state !== 'failed')
      terminal?.print(`Preview ${name}: ${(said = preview.text)}`);
    if (preview === undefined || isDone(preview)) return preview;
  }
}

/** Returns the preview if it is still there, as while a node is down. */
export const untilRemoved = (
  api: ApiClient,
  params: Pick<Preview, 'project' | 'name'>,
  terminal?: Terminal,
) => follow(api, params, terminal, ({ state, awaitsNode }) => state !== 'removing' || awaitsNode);

export async function untilOpen(api: ApiClient, begun: Preview, terminal: Terminal): Promise<Preview> {
  const preview =
    begun.state === 'filling'
      ? await follow(api, begun, terminal, ({ state }) => state !== 'filling')
      : begun;
  if (preview?.state === 'open') return preview;
  throw new UserError(
    preview?.state === 'failed'
      ? `cannot prepare the data of preview ${begun.name}: ${preview.text}`
      : `preview ${begun.name} is being removed`,
  );
}

export function linkLines({ name, urls, password, login, expiresAt }: Preview): string[] {
  const head = `Preview ${name} expires in ${spanOf(Date.parse(expiresAt) - Date.now())}.`;
  if (urls.length === 0) return [`${head} It has no link, because no service has the label enxame.http.`];
  return [
    head,
    ...urls.map((url) => `  ${url}`),
    login ? `  for ${login}, after a login` : `  user ${previewUser}, password ${password}`,
  ];
}
