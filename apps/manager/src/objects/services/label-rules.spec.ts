import { readFileSync, writeFileSync } from 'node:fs';
import { labelGroups, type ClusterView, type LabelGroup, type ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { ignoredLabelRule } from './admission/label-rules.js';

function labelReference(groups: readonly LabelGroup[]): string {
  const code = (text: string | undefined): string => (text === undefined ? '' : `\`${text}\``);
  const row = (cells: string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  const sections = groups.flatMap(({ title, page, labels }) => [
    `## ${title}`,
    `See [the guide](${page}).`,
    [
      '| Label | Example | Default | Meaning |\n|---|---|---|---|',
      ...Object.values(labels).map((label) =>
        row([code(label.name), code(label.samples[0]), code(label.default), label.summary]),
      ),
    ].join('\n'),
  ]);
  return `${[
    '# Service labels',
    '<!-- Generated from the code by "npm run fix". -->',
    'Set these with `--label` on `docker service create`, `--label-add` on `docker service update`, or under `deploy.labels` in a compose file.\nA wrong value is refused, and an unknown `enxame.*` label gets a warning. Durations look like `30s`, `5m` or `1h30m`.',
    ...sections,
  ].join('\n\n')}\n`;
}

describe('service labels', () => {
  const view = { managers: () => [{ description: { hostname: 'm2' } }] } as unknown as ClusterView;
  const specWith = (labels: Record<string, string>, ofContainers = {}): ServiceSpec =>
    ({
      Name: 'web',
      Labels: labels,
      TaskTemplate: { ContainerSpec: { Image: 'web', Labels: ofContainers } },
    }) as ServiceSpec;

  it('warns of unknown labels with the nearest known one, and of labels on containers', () => {
    const spec = specWith(
      { 'enxame.scale.cpus': '1', 'Enxame.Scale': '1', other: '1' },
      { 'enxame.scale': '1' },
    );
    expect([...ignoredLabelRule({ view, spec })]).to.deep.equal([
      'unknown label enxame.scale.cpus is ignored (did you mean enxame.scale.cpu?)',
      'unknown label Enxame.Scale is ignored (did you mean enxame.scale?)',
      'label enxame.scale is ignored on containers. Set it on the service with --label, or with deploy.labels in a compose file',
    ]);
  });

  it('does not warn of the labels that a hook has from its service', () => {
    const hook = { Name: 'shop_web-pre-start', Mode: { ReplicatedJob: {} } };
    const spec = { ...specWith({}, { 'enxame.http': 'shop.example.com' }), ...hook };
    expect([...ignoredLabelRule({ view, spec })]).to.deep.equal([]);
  });

  it('are all in the manual', () => {
    // This file runs from dist/apps/manager/src/objects/services.
    const page = new URL('../../../../../../docs/reference/labels.md', import.meta.url);
    const generated = labelReference(labelGroups);
    if (process.env['ENXAME_REWRITE'] === '1') writeFileSync(page, generated);
    expect(readFileSync(page, 'utf8'), 'docs/reference/labels.md is out of date: run "npm run fix"').to.equal(
      generated,
    );
  });
});
