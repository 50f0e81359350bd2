import { readFileSync, writeFileSync } from 'node:fs';
import { expect } from 'chai';
import { program } from '../program.js';
import { cliReference } from './reference.js';

// This file runs from dist/apps/cli/src/manual.
const page = new URL('../../../../../docs/reference/cli.md', import.meta.url);

describe('the CLI reference', () => {
  it('matches the commands', () => {
    const generated = cliReference(program);
    if (process.env['ENXAME_REWRITE'] === '1') writeFileSync(page, generated);
    expect(readFileSync(page, 'utf8'), 'docs/reference/cli.md is out of date: run "npm run fix"').to.equal(
      generated,
    );
  });
});
