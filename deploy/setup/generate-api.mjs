#!/usr/bin/env node
/** `npm run generate:api`: writes libs/api-client/src/generated from the manager's controllers and DTOs. */
import { execFileSync, spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const cwd = fileURLToPath(new URL('../..', import.meta.url));

// Type errors are left to the build: code that calls a new route does not compile until its types are generated.
spawnSync(process.execPath, ['node_modules/@typescript/native/bin/tsc', '-p', 'tsconfig.json'], { cwd });
execFileSync(process.execPath, ['dist/apps/manager/src/api/openapi/main.js'], { cwd, stdio: 'inherit' });
