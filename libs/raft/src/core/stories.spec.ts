/**
 * Runs the stories in `testdata/*.txt`. Each block has a command line, `----` and the resulting events. Lines that
 * start with `#` are comments. ENXAME_REWRITE=1 replaces the expected output with the actual output.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { StoryWorld } from './testing/story-world.js';

/** The build does not copy text files, so they are read from the source directory. */
const folder = fileURLToPath(new URL('../../../../../libs/raft/src/core/testdata/', import.meta.url));

function retell(story: string): string {
  const world = new StoryWorld();
  return story
    .split('\n\n')
    .map((block) => {
      const lines = block.trim().split('\n');
      const comments = lines.filter((line) => line.startsWith('#'));
      const command = lines.find((line) => line !== '' && !line.startsWith('#'));
      if (command === undefined) return comments.join('\n');
      return [...comments, command, '----', ...world.run(command)].join('\n');
    })
    .join('\n\n')
    .concat('\n');
}

describe('raft: stories', () => {
  for (const name of readdirSync(folder).filter((each) => each.endsWith('.txt'))) {
    it(name.replace('.txt', '').replaceAll('-', ' '), () => {
      const story = readFileSync(folder + name, 'utf8');
      const retold = retell(story);
      if (process.env['ENXAME_REWRITE'] === '1') writeFileSync(folder + name, retold);
      else expect(retold).to.equal(story);
    });
  }
});
