import { expect } from 'chai';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { playStory } from '../../../../../libs/scheduler/src/testing/story-file.js';
import { Stage } from './testing/stage.js';

const stories = new URL('../../../../../../apps/manager/src/releases/deployments/testdata/', import.meta.url);

describe('deployments', () => {
  for (const file of readdirSync(stories).sort()) {
    it(`tell the story of ${file}`, () => {
      const url = new URL(file, stories);
      const text = readFileSync(url, 'utf8');
      const stage = new Stage();
      const played = playStory(text, (command) => stage.run(command));
      if (process.env['ENXAME_REWRITE'] === '1') writeFileSync(url, played);
      else expect(played).to.equal(text);
    });
  }
});
