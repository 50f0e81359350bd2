import { expect } from 'chai';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { settings, type Setting } from './settings.js';

function repositoryRoot(): string {
  let folder = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(folder, 'package-lock.json'))) folder = dirname(folder);
  return folder;
}

const titles: Record<Setting['state'], string> = {
  works: 'work as in Docker',
  own: "are Enxame's own",
  always: 'are accepted but have no effect. The last column says what Enxame always does',
};

function tableOf(state: Setting['state']): string {
  const rows = Object.entries(settings as Record<string, Setting>)
    .filter(([, setting]) => setting.state === state)
    .map(([name, { rule, meaning, reloads }]) => {
      const value = rule.words.replace(/^must be /, '');
      return `| \`${name}\` | ${value} | ${meaning}${reloads ? ' (reloads)' : ''} |`;
    });
  return [`These ${titles[state]}:`, '', '| field | value | meaning |', '|---|---|---|', ...rows, ''].join(
    '\n',
  );
}

describe('settings of a node', () => {
  // ENXAME_REWRITE=1 regenerates the tables.
  it('match the tables in docs/reference/configuration.md', () => {
    const file = join(repositoryRoot(), 'docs/reference/configuration.md');
    const [begin, end] = ['<!-- fields -->\n', '<!-- end of fields -->'];
    const text = readFileSync(file, 'utf8');
    const tables = (['works', 'own', 'always'] as const).map(tableOf).join('\n');
    const [before = '', rest = ''] = text.split(begin);
    const [written = '', after = ''] = rest.split(end);
    if (process.env['ENXAME_REWRITE'] === '1') writeFileSync(file, before + begin + tables + end + after);
    else expect(written).to.equal(tables);
  });
});
