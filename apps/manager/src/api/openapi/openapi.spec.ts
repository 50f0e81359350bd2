import { expect } from 'chai';
import { readFileSync } from 'node:fs';
import { openTestApi, smallCluster } from '../testing/test-api.js';
import type { OpenApiDocument } from './document.js';
import { generatedFiles } from './generated-files.js';

describe('OpenAPI document', () => {
  it("is served as it is checked in, with the client's types", async () => {
    const api = await openTestApi(await smallCluster());
    const { body } = await api.call('GET', '/enxame/v1/openapi.json').finally(() => api.close());
    for (const [path, text] of Object.entries(generatedFiles(body as OpenApiDocument))) {
      const checkedIn = readFileSync(new URL(`../../../../../../${path}`, import.meta.url), 'utf8');
      expect(checkedIn, `${path} is out of date: run npm run generate:api`).to.equal(text);
    }
  });
});
