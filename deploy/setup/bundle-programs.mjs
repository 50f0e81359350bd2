/**
 * Bundles each program except the CLI into one file. Node needs 1.4 s of CPU time to find and load the manager's 2,000
 * modules, but 0.3 s for the same code in one file. Loading is most of the time that a killed manager takes to answer
 * again.
 */
import { build } from 'esbuild';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { basename, join } from 'node:path';
import { packagesOf } from '../package/components.mjs';

/** Entry points by bundle name. The bundles find each other in dist/programs. */
const programs = {
  agent: 'dist/apps/agent/src/main.js',
  manager: 'dist/apps/manager/src/main.js',
  // The manager's thread that writes the Raft log.
  'storage-worker': 'dist/libs/raft/src/wal/storage-worker.js',
  // The agent's thread that checks passwords for the gateway.
  'password-worker': 'dist/apps/agent/src/gateway/password-worker.js',
  // The agent's thread that searches and compresses logs.
  'history-worker': 'dist/apps/agent/src/log-history/history-worker.js',
};

/**
 * The TypeScript part of enxame-runtime. It runs for each container, so it is bundled as a CommonJS script, which Node
 * starts fastest.
 */
const scripts = { 'runtime-translator': 'dist/libs/runtime/src/oci/main.js' };

/** Optional NestJS packages that are neither installed nor used. */
const absent = [
  '@nestjs/microservices',
  '@nestjs/websockets',
  '@nestjs/platform-express',
  '@fastify/multipart',
  '@fastify/static',
  '@fastify/view',
  'class-transformer/storage',
];

/**
 * For npm packages, source maps give only the file name. Mapping their lines too would make the maps five times as
 * large.
 */
const namesOfPackageFiles = {
  name: 'names-of-package-files',
  setup(bundle) {
    bundle.onLoad({ filter: /\/node_modules\/.*\.[cm]?js$/ }, async ({ path }) => {
      const map = JSON.stringify({ version: 3, sources: [basename(path)], mappings: 'AAAA' });
      const comment = `\n//# sourceMappingURL=data:application/json;base64,${Buffer.from(map).toString('base64')}`;
      return { contents: (await readFile(path, 'utf8')) + comment, loader: 'js' };
    });
  },
};

/**
 * Leaves out code that is never called, because a process keeps its whole bundle in memory.
 * @type {import('esbuild').Plugin}
 */
const withoutUnusedCode = {
  name: 'without-unused-code',
  setup(bundle) {
    const modules = join(bundle.initialOptions.absWorkingDir ?? '', 'node_modules');
    // Replace these with empty modules. Only `@IsPhoneNumber()` and gRPC's channelz and ORCA services need them.
    bundle.onResolve({ filter: /^(libphonenumber-js|@grpc\/proto-loader)/ }, ({ path }) => ({
      path,
      namespace: 'empty',
    }));
    // Use class-validator's ESM build, from which unused validators can be dropped. Nest gets an empty module instead,
    // because it would import them all for its `ValidationPipe`.
    bundle.onResolve({ filter: /^class-validator$/ }, ({ path, importer }) =>
      importer.includes('/@nestjs/')
        ? { path, namespace: 'empty' }
        : { path: join(modules, path, 'esm2015/index.js') },
    );
    bundle.onResolve({ filter: /^\.\/create-telemetry\.js$/ }, ({ path, resolveDir }) => ({
      path: join(resolveDir, path),
      sideEffects: false,
    }));
    bundle.onLoad({ filter: /./, namespace: 'empty' }, () => ({ contents: 'module.exports = {};' }));
  },
};

/**
 * Loads these modules when our code first uses one of their exports. Most runs never do. An `import` of node:http would also
 * load Node's WebSocket client, because it reads every export.
 * @param {RegExp} filter
 * @returns {import('esbuild').Plugin}
 */
const loadedOnUse = (filter) => ({
  name: 'loaded-on-use',
  setup(bundle) {
    bundle.onResolve({ filter }, ({ path, kind }) =>
      kind === 'import-statement' ? { path, namespace: 'lazy' } : undefined,
    );
    bundle.onLoad({ filter, namespace: 'lazy' }, ({ path }) => ({
      resolveDir: bundle.initialOptions.absWorkingDir,
      contents: `let loaded;
        for (const name of ${JSON.stringify(Object.keys(createRequire(import.meta.url)(path)))})
          Object.defineProperty(exports, name, { enumerable: true, get: () => (loaded ??= require('${path}'))[name] });`,
    }));
  },
});

/**
 * Loads Node's built-in modules with `require`. An `import` reads every export, and so loads all that a module would
 * load only on use, such as the streams and the file watchers of node:fs.
 * @type {import('esbuild').Plugin}
 */
const requiredBuiltins = {
  name: 'required-builtins',
  setup(bundle) {
    bundle.onResolve({ filter: /^node:/ }, ({ path, kind }) =>
      kind === 'import-statement' ? { path, namespace: 'builtin' } : undefined,
    );
    bundle.onLoad({ filter: /./, namespace: 'builtin' }, async ({ path }) => {
      // Each export is marked as pure, so the bundle keeps only those that it uses.
      const exported = Object.keys(await import(path)).map((name, index) => {
        const value = `require('${path}')${name === 'default' ? '' : `.${name}`}`;
        return `const x${index} = /* @__PURE__ */ (() => ${value})(); export { x${index} as ${name} };`;
      });
      return { contents: exported.join('\n') };
    });
  },
};

/**
 * Keeps the code that every command loads in one chunk, because Node takes milliseconds for each file. esbuild makes a
 * chunk for each set of entry points that share code, so each module that is loaded on demand imports all of that code.
 * @type {import('esbuild').Plugin}
 */
const oneCommonChunk = {
  name: 'one-common-chunk',
  setup(bundle) {
    const program = join(bundle.initialOptions.absWorkingDir ?? '', 'dist/apps/cli/src/program.js');
    bundle.onResolve({ filter: /^[.#]/ }, ({ path, kind, resolveDir, importer }) =>
      kind === 'dynamic-import' && !importer.includes('/node_modules/')
        ? { path: path.startsWith('.') ? join(resolveDir, path) : path, namespace: 'on-demand' }
        : undefined,
    );
    bundle.onLoad({ filter: /./, namespace: 'on-demand' }, ({ path }) => ({
      resolveDir: bundle.initialOptions.absWorkingDir,
      contents: `import ${JSON.stringify(program)}; export * from ${JSON.stringify(path)};`,
    }));
  },
};

/**
 * `keepNames` redefines the name of every function, and of a closure each time it is created, which costs time and memory. Only
 * constructors need their names. The new helper is padded to the length of esbuild's, so the source map stays valid.
 */
function keepOnlyConstructorNames(file) {
  const original = 'var __name=(target,value)=>__defProp(target,"name",{value,configurable:true});';
  const cheaper = 'var __name=(f,v)=>f.name===v||!f.prototype?f:__defProp(f,"name",{value:v});';
  const code = readFileSync(file, 'utf8');
  if (!code.includes(original)) throw new Error(`esbuild's helper for keepNames has changed in ${file}`);
  writeFileSync(file, code.replace(original, cheaper.padEnd(original.length)));
}

export async function bundlePrograms(root) {
  const folder = join(root, 'dist', 'programs');
  const inputsFile = join(folder, 'inputs.json');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'build.json'), JSON.stringify(describeBuild(root)));
  if (isNewerThanInputs(root, inputsFile)) return;
  rmSync(inputsFile, { force: true });
  /** @satisfies {import('esbuild').BuildOptions} */
  const common = {
    absWorkingDir: root,
    outdir: folder,
    bundle: true,
    platform: 'node',
    // The client, and a node that npm has installed, run on the machine's own Node.js.
    target: 'node20',
    legalComments: 'none',
    metafile: true,
    logLevel: 'warning',
  };
  const small = await build({
    ...common,
    entryPoints: scripts,
    format: 'cjs',
    outExtension: { '.js': '.cjs' },
    minify: true,
  });
  /** @satisfies {import('esbuild').BuildOptions} */
  const esm = {
    ...common,
    format: 'esm',
    // CommonJS packages load Node's built-in modules with require().
    banner: {
      js: "import { createRequire as makeRequire } from 'node:module'; const require = makeRequire(import.meta.url);",
    },
    external: absent,
    // The CommonJS build of jsonc-parser resolves its files at run time, so take the ESM one.
    alias: { 'jsonc-parser': 'jsonc-parser/lib/esm/main.js' },
    // NestJS, the ASN.1 parser and errors use the names of classes.
    keepNames: true,
    // Leaves a third less to read at each start. Names and syntax are not minified.
    minifyWhitespace: true,
    sourcemap: 'linked',
    sourcesContent: false,
    plugins: [namesOfPackageFiles, withoutUnusedCode, loadedOnUse(/^(undici|ioredis|yaml|node:http)$/)],
  };
  const modules = await build({ ...esm, entryPoints: programs });
  for (const name of ['agent.js', 'manager.js']) keepOnlyConstructorNames(join(folder, name));
  // The CLI is split into chunks, because parsing all its subcommands would take half the time of a short run.
  for (const name of readdirSync(folder)) if (name.startsWith('enxame-')) rmSync(join(folder, name));
  const command = await build({
    ...esm,
    entryPoints: { enxame: 'dist/apps/cli/src/main.js' },
    plugins: [
      ...esm.plugins,
      loadedOnUse(/^node:(crypto|https|tls|readline\/promises)$/),
      requiredBuiltins,
      oneCommonChunk,
    ],
    keepNames: false,
    splitting: true,
    chunkNames: 'enxame-[hash]',
  });
  const inputs = [small, modules, command].flatMap(({ metafile }) => Object.keys(metafile.inputs));
  const packages = { all: packagesIn(small, modules, command), client: packagesIn(command) };
  writeFileSync(join(folder, 'packages.json'), JSON.stringify(packages));
  const own = [...new Set(inputs)].filter(
    (input) => !/node_modules\/|^(empty|lazy|builtin|on-demand):/.test(input),
  );
  writeFileSync(
    inputsFile,
    JSON.stringify([...own, 'package-lock.json', 'deploy/setup/bundle-programs.mjs']),
  );
}

/** Returns the npm packages in the bundles, except those whose code the bundler has dropped entirely. */
function packagesIn(...results) {
  const outputs = results.flatMap(({ metafile }) => Object.values(metafile.outputs));
  return packagesOf(outputs.flatMap(({ inputs }) => Object.keys(inputs)));
}

/** Returns the version, plus the commit hash unless the commit has that version's tag. */
function describeBuild(root) {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const git = (...args) => {
    try {
      return execFileSync('git', args, {
        cwd: root,
        encoding: 'utf8',
        stdio: ['ignore', 'pipe', 'ignore'],
      }).trim();
    } catch {
      // No git, or sources from an archive.
      return '';
    }
  };
  const commit = git('describe', '--always', '--dirty', '--abbrev=7', '--exclude=*');
  const isRelease = commit === '' || git('describe', '--tags', '--exact-match', '--dirty') === `v${version}`;
  return isRelease ? { version } : { version, commit };
}

/** The list of inputs is written last, so its modification time stands for the whole bundle. */
export function isNewerThanInputs(root, inputsFile) {
  if (!existsSync(inputsFile)) return false;
  const bundledAtMs = statSync(inputsFile).mtimeMs;
  return JSON.parse(readFileSync(inputsFile, 'utf8')).every((input) => {
    const file = join(root, input);
    return existsSync(file) && statSync(file).mtimeMs <= bundledAtMs;
  });
}
