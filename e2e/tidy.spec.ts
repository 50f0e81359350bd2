/** Rules that a linter cannot enforce: sizes, names, words, and files that nothing imports. */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, readdirSync } from 'node:fs';
import { basename, dirname, join, normalize } from 'node:path';
import { fileURLToPath } from 'node:url';
import { declaredLabels } from '#libs/model';
import { expect } from 'chai';

const root = fileURLToPath(new URL('../..', import.meta.url));
const files = execFileSync('git', ['ls-files', '--cached', '--others', '--exclude-standard'], {
  cwd: root,
  encoding: 'utf8',
})
  .split('\n')
  .filter((file) => file && existsSync(join(root, file)));
const sources = files.filter((file) => /\.(tsx?|css|mjs|c|h)$/.test(file) && !file.includes('/generated/'));
const read = (file: string): string => readFileSync(join(root, file), 'utf8');

/** The string literals of a source file that contain a space, without comments and interpolated code. */
function sentencesIn(source: string): string {
  const tokens =
    source.match(/\/\*[^]*?\*\/|\/\/.*|'(?:\\.|[^'\\\n])*'|"(?:\\.|[^"\\\n])*"|`(?:\\.|[^`\\])*`/g) ?? [];
  const literals = tokens.filter((token) => !token.startsWith('/') && token.includes(' '));
  return literals.join('\n').replace(/\$\{[^}]*\}/g, '');
}

/** Longest file allowed, in lines. A ratchet: it may go down. */
const fileLinesMax = 600;

describe('tidiness', () => {
  it('keeps files short enough to read in one sitting', () => {
    const long = sources.filter((file) => read(file).split('\n').length > fileLinesMax);
    expect(long).to.deep.equal([]);
  });

  it('names files in kebab-case (C: snake_case) and directories after an actor or a noun', () => {
    const bad = sources.filter((file) => {
      const plain = basename(file).replace(
        /((\.system)?\.spec|\.e2e|\.controller|\.dto|\.module)?\.(tsx?|css|mjs|c|h)$/,
        '',
      );
      // C names its files with underscores.
      const name = /\.[ch]$/.test(file) ? plain.replaceAll('_', '-') : plain;
      return (
        !/^[a-z0-9]+(-[a-z0-9]+)*(\.[a-z0-9-]+)*$/.test(name) ||
        /(^|\/)(helpers?|common|utils?|misc|v2)\//.test(file)
      );
    });
    expect(bad).to.deep.equal([]);
  });

  it('has only the expected top-level directories', () => {
    const folders = new Set(files.filter((file) => file.includes('/')).map((file) => file.split('/')[0]));
    expect([...folders].sort()).to.deep.equal([
      '.ci',
      '.github',
      'apps',
      'deploy',
      'docs',
      'e2e',
      'libs',
      'proto',
    ]);
  });

  it('leaves no mark of unfinished work and no exclusive test', () => {
    const marks = [/\bTO(?:DO)\b/, /\bFIX(?:ME)\b/, /\bXX(?:X)\b/, /\b(?:it|describe)\.only\(/];
    const found = sources.flatMap((file) => {
      const text = read(file);
      return marks.filter((mark) => mark.test(text)).map((mark) => `${file}: ${mark.source}`);
    });
    expect(found).to.deep.equal([]);
  });

  it('branches on the words of a message only in the listed files', () => {
    const ofOtherPrograms = [
      'apps/agent/src/engine/build/run-step.ts',
      'apps/agent/src/engine/volume-backups/single-backup-routes.ts',
      'apps/agent/src/engine/volumes/tree-archive.ts',
      'apps/agent/src/self-test/suspects.ts',
      'apps/cli/src/machines/remove.ts',
      'apps/cli/src/ssh.ts',
      'libs/acme/src/lego.ts',
      'libs/compose/src/load/yaml-documents.ts',
      'libs/files/src/path-kind.ts',
      'libs/images/src/content/decompress.ts',
      'libs/images/src/layers/unpack-program.ts',
      'libs/model/src/errors.ts',
      'libs/restic/src/damage.ts',
      'libs/rpc/src/errors.ts',
      'libs/telemetry/src/redis-telemetry.ts',
    ];
    const ofEarlierReleases = [
      'apps/manager/src/migrations/stored-kinds.ts',
      'libs/api-client/src/client.ts',
      'libs/model/src/assignment.ts',
      'libs/model/src/released-faults.ts',
    ];
    // These read our own words where Docker's API has no other field, or only to word advice. This list may only shrink.
    const ofOurOwn = [
      'apps/cli/src/stacks/watch.ts',
      'apps/cli/src/status/read-facts.ts',
      'apps/manager/src/problems/events/describe-rollback.ts',
      'apps/manager/src/problems/why/task-cause.ts',
      'apps/manager/src/traffic/gateway/replacement.ts',
      'libs/model/src/task-failure.ts',
      'libs/orchestrator/src/task-predicates.ts',
      'libs/status/src/findings/local-node.ts',
      'libs/status/src/findings/nodes.ts',
    ];
    const names = '(error|message|reason|warning|obstacle|refusal|note|what|cause|Error|Err)';
    const reading = new RegExp(
      `\\b${names}\\)?[!?]?\\.(includes|startsWith|endsWith|match|matchAll)\\(|\\.(test|exec)\\((String\\(error|describeError\\(|[a-z.]*\\b(error|message|reason|warning|refusal)\\b)`,
    );
    const found = sources.filter(
      (file) =>
        /^(apps|libs)\/.*\.ts$/.test(file) &&
        !/\.spec\.|\/testing\/|^libs\/sim\//.test(file) &&
        reading.test(read(file)),
    );
    expect(found).to.have.members([...ofOtherPrograms, ...ofEarlierReleases, ...ofOurOwn]);
  });

  it('has no class with a vague name such as Helper or Util', () => {
    const better: Record<string, RegExp> = {
      'name the thing it does': /\bclass \w*(?:Helper|Util|Misc)\b/,
    };
    const found = sources
      .filter((file) => file !== 'e2e/tidy.spec.ts')
      .flatMap((file) =>
        Object.entries(better)
          .filter(([, word]) => word.test(read(file)))
          .map(([instead]) => `${file}: ${instead}`),
      );
    expect(found).to.deep.equal([]);
  });

  it('uses plain English in the docs and in messages', () => {
    const plain: Record<string, RegExp> = {
      fix: /\bmend(?:s|ed|ing)?\b/i,
      again: /\banew\b/i,
      'ignored, or skipped': /\bpassed over\b/i,
      'rollback, undo or downgrade': /\bthe way back\b/i,
    };
    const product = sources.filter(
      (file) => /^(apps|libs|deploy)\//.test(file) && !/\.spec\.ts$|\/testing[/.]|^libs\/sim\//.test(file),
    );
    const found = [...files.filter((file) => file.endsWith('.md')), ...product].flatMap((file) => {
      const text = file.endsWith('.md') ? read(file).replace(/\s+/g, ' ') : sentencesIn(read(file));
      return Object.entries(plain).flatMap(([better, word]) => {
        const [used] = word.exec(text) ?? [];
        return used === undefined ? [] : [`${file}: instead of "${used}", write "${better}"`];
      });
    });
    expect(found).to.deep.equal([]);
  });

  it('spells service labels only in the label library and in sentences, and only declared ones', () => {
    const names = declaredLabels.map(({ name }) => name);
    const groups = [...new Set(names.map((name) => name.split('.')[1]))].join('|');
    const mention = new RegExp(`(.?)\\b(enxame\\.(?:${groups})(?:[.-][a-z]+)*)\\b(.?)`, 'g');
    const misuses = (source: string): string[] =>
      [...source.replace(/^\s*(\/?\*|\/\/).*/gm, '').matchAll(mention)]
        .filter(
          ([, before = '', name = '', after]) =>
            !names.includes(name) || (/['`]/.test(before) && after !== ' '),
        )
        .map(([, , name = '']) => name);
    const found = sources
      .filter((file) => /^(apps|libs)\/.*\.tsx?$/.test(file))
      .filter((file) => !/\.spec\.ts$|\/testing[/.]|^libs\/model\/src\/labels\//.test(file))
      .flatMap((file) => misuses(read(file)).map((name) => `${file}: ${name}`));
    expect(found, 'use settingsOf or serviceLabels').to.deep.equal([]);
    expect(misuses("labels['enxame.cron'] ?? 'add enxame.scale or enxame.scale.cpus'")).to.deep.equal([
      'enxame.cron',
      'enxame.scale.cpus',
    ]);
  });

  it('lists every page in the index of the manual, or in CONTRIBUTING.md', () => {
    const isListed = (page: string): boolean =>
      page.startsWith('docs/contributing/')
        ? read('CONTRIBUTING.md').includes(`](${page})`)
        : read('docs/README.md').includes(`](${page.slice('docs/'.length)})`);
    expect(files.filter((file) => /^docs\/(?!README).+\.md$/.test(file) && !isListed(file))).to.deep.equal(
      [],
    );
  });

  it('keeps each row of a table on its own line', () => {
    const broken = files
      .filter((file) => file.endsWith('.md'))
      .filter((page) =>
        /^(?:\|.*[^|\n]|.*[^-|\n].*\|---\|.*)$/m.test(read(page).replace(/^```[^]*?^```/gm, '')),
      );
    expect(broken).to.deep.equal([]);
  });

  it('has no link to a page or heading that does not exist', () => {
    const anchorsOf = (page: string): string[] =>
      [...read(page).matchAll(/^#+ (.+)$/gm)].map(([, title = '']) =>
        title
          .toLowerCase()
          .replace(/[^\w -]/g, '')
          .replaceAll(' ', '-'),
      );
    const broken = files
      .filter((file) => file.endsWith('.md'))
      .flatMap((page) =>
        [...read(page).matchAll(/\]\((?!\w+:)([^)#\s]*)(?:#([^)]+))?\)/g)]
          .filter(([, path, anchor]) => {
            const target = path ? join(dirname(page), path) : page;
            return (
              !existsSync(join(root, target)) || (anchor !== undefined && !anchorsOf(target).includes(anchor))
            );
          })
          .map(([link]) => `${page}: ${link}`),
      );
    expect(broken).to.deep.equal([]);
  });

  it('declares private members with #, so that they are private at run time too', () => {
    // Constructors cannot have a # name, and NestJS injects into `private` parameters.
    const byWord = /^ *private (?!constructor\b)|[(]private /m;
    const found = sources.filter((file) => file.endsWith('.ts') && byWord.test(read(file)));
    expect(found).to.deep.equal([]);
  });

  it('has no TypeScript file that nothing reaches', () => {
    const typescript = sources.filter((file) => /\.tsx?$/.test(file));
    const roots = typescript.filter((file) =>
      /(\.spec|\.e2e)\.ts$|\/main\.tsx?$|\/src\/(index|testing)\.ts$|\/build\/build-context\.ts$|^e2e\/run\.ts$|-worker\.ts$/.test(
        file,
      ),
    );
    const reached = new Set<string>();
    const visit = (file: string): void => {
      if (reached.has(file)) return;
      reached.add(file);
      for (const match of read(file).matchAll(/(?:from|import\(|import|new URL\()\s*'([^']+)'/g)) {
        const target = match[1]!;
        if (target.startsWith('.') && target.endsWith('.js')) {
          const path = normalize(join(dirname(file), target)).replace(/\.js$/, '.ts');
          for (const each of [path, `${path}x`]) if (existsSync(join(root, each))) visit(each);
        }
      }
    };
    for (const file of roots) visit(file);
    expect(typescript.filter((file) => !reached.has(file) && !file.includes('/generated/'))).to.deep.equal(
      [],
    );
  });

  it('has no build output whose source is gone, which mocha would run', () => {
    const emitted = ['apps', 'libs', 'e2e'].flatMap((folder) =>
      readdirSync(join(root, 'dist', folder), { recursive: true, encoding: 'utf8' }).map((name) =>
        join(folder, name),
      ),
    );
    const orphans = emitted.filter(
      (file) => file.endsWith('.js') && !existsSync(join(root, file.replace(/\.js$/, '.ts'))),
    );
    expect(orphans).to.deep.equal([]);
  });

  it('keeps pure libraries from using the clock or global randomness', () => {
    const pure = sources.filter(
      (file) =>
        /^libs\/(compose|gateway|leases|model|orchestrator|scheduler|balancer|sim)\/src\/|^libs\/raft\/src\/core\/|^libs\/network\/src\/allocation\//.test(
          file,
        ) &&
        !file.endsWith('.spec.ts') &&
        // The simulation's only impure file: it reads arguments and prints.
        file !== 'libs/sim/src/main.ts' &&
        !file.includes('/testing/') &&
        !file.includes('/simulation/'),
    );
    expect(pure.length).to.be.greaterThan(10);
    const found = pure.filter((file) =>
      /\b(?:Date\.now|new Date\(\)|Math\.random|performance\.now|setTimeout|setInterval|randomBytes|randomUUID)\b/.test(
        read(file),
      ),
    );
    expect(found).to.deep.equal([]);
  });
});
