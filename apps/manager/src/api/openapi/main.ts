/** `npm run generate:api`: rewrites the OpenAPI document and the client's types. Run from the repository's root. */
import 'reflect-metadata';
import { writeFileSync } from 'node:fs';
import { routesOf } from '../routing/declarations.js';
import { AppModule } from '../../app.module.js';
import { openApiDocument } from './document.js';
import { generatedFiles } from './generated-files.js';

for (const [path, text] of Object.entries(generatedFiles(openApiDocument(routesOf(AppModule)))))
  writeFileSync(path, text);
