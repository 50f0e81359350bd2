import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { sourcePositions } from './index.js';

describe('source positions', () => {
  it('names the TypeScript of emitted code', () => {
    const emitted = fileURLToPath(import.meta.url);
    const lines = readFileSync(emitted, 'utf8').split('\n');
    const line = lines.findIndex((text) => text.includes("it('names the TypeScript")) + 1;
    const shown = sourcePositions(`Error: no\n    at Context.<anonymous> (file://${emitted}:${line}:5)`);
    expect(shown).to.match(
      /^Error: no\n {4}at Context\.<anonymous> \(\/.*\/libs\/log\/src\/source-positions\.spec\.ts:9:3\)$/,
    );
  });

  it('finds the last position of a large map', () => {
    const folder = mkdtempSync(join(tmpdir(), 'enxame-map-'));
    try {
      // As large as the agent's.
      const mappings = `${'CAAC,'.repeat(399)}CACA;`.repeat(1_000);
      const text = JSON.stringify({ version: 3, sources: ['a.ts'], names: [], mappings });
      writeFileSync(join(folder, 'a.js.map'), text);
      expect(sourcePositions(`${folder}/a.js:1000:401`)).to.equal(`${folder}/a.ts:1001:399001`);
    } finally {
      rmSync(folder, { recursive: true });
    }
  });

  it('leaves frames without a source map unchanged', () => {
    const stack = 'Error: no\n    at f (/nowhere/x.js:1:2)\n    at node:internal/process:3:4';
    expect(sourcePositions(stack)).to.equal(stack);
  });
});
