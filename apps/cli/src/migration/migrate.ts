/**
 * `enxame migrate`: moves the workloads of this machine's dockerd to Enxame. Running it again resumes an interrupted
 * migration.
 */
import { formatSpan } from '#libs/model';
import { nodeSocket } from '#libs/configuration';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { askWhetherToGoOn } from '../machines/prompts.js';
import { dockerHint } from '../node/installed.js';
import { UserError } from '../user-error.js';
import type { Engine } from './engine.js';
import { kinds, type NewEngine, type OldEngine, type ServiceSpec } from './facts.js';
import { beTheOnlyOne, JournalFile, nothing, type Journal } from './journal.js';
import { namesIn, nameOf, planMigration, type MigrationPlan } from './plan.js';
import { newWorkload, prepare, volumeCopies, type Preparation } from './preparation.js';
import { comingLines, differences, downtimeNotice, diskUseNotice } from './preview.js';
import { engineAt, readNewEngine, readOldEngine } from './read-engines.js';
import { askFor, readFromContainers, readGiven, type SecretValue } from './secret-values.js';
import { begin, end } from './switch-over.js';
import { copyChanges } from './volume-copy.js';

export interface MigrateOptions {
  from: string;
  secret?: string[];
  except?: string[];
  back: boolean;
  yes: boolean;
}

const wayBack = 'To undo the migration: enxame migrate --back';

export async function migrate(options: MigrateOptions): Promise<void> {
  if (process.getuid?.() !== 0) throw new UserError('migrating volumes and secrets needs root: use sudo');
  await beTheOnlyOne();
  const to = await engineAt(localSocket(), 'Enxame');
  const from = await engineAt(options.from.replace(/^unix:\/\//, ''), 'dockerd');
  const target = await readNewEngine(to);
  const file = new JournalFile(target.stateDir);
  const journal = file.read();
  if (options.back) return goBack({ from, to, file, journal, target, yes: options.yes });
  if (journal.phase === 'done') return console.log(`Everything has already been migrated. ${wayBack}`);
  if (journal.phase === 'returning')
    throw new UserError('an earlier "enxame migrate --back" was interrupted: run that command again');
  const old = await readOldEngine(from, journal);
  const secrets = await secretValues(old, options, secretsThere(target, journal));
  const plan = planMigration({
    old,
    // Skip the check of free space when resuming, because part of the data has been copied already.
    new: journal.phase === 'none' ? target : { ...target, freeBytes: Infinity },
    except: hasStopped(journal) ? othersThan(journal, old) : (options.except ?? []),
    made: journal.made,
    knownSecrets: new Set([...secrets.keys(), ...secretsThere(target, journal)]),
  });
  tellPlan(plan, { old, secrets, from, to });
  if (plan.problems.length > 0)
    throw new UserError(`cannot migrate; nothing was changed\n  ${plan.problems.join('\n  ')}`);
  await askWhetherToGoOn(options);
  const preparation = { from, to, old, plan, secrets, folder: file.folder };
  let late: string[];
  try {
    late = await execute(preparation, { file, journal, target });
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    const isStopped = hasStopped(file.read());
    const state = isStopped
      ? `dockerd's containers are stopped. ${wayBack}`
      : "dockerd's containers are still running.";
    throw new UserError(`${reason}\n${state}\nRun the same command again to continue.`, { cause: error });
  }
  if (late.length > 0) throw new UserError(late.join('\n'));
}

const hasStopped = ({ phase }: Journal): boolean => phase === 'stopping' || phase === 'moved';

/**
 * Returns the services and containers that are not part of the migration, which is all except those that it has
 * stopped.
 */
function othersThan({ stopped }: Journal, old: OldEngine): string[] {
  const chosen = new Set([...stopped.services, ...stopped.containers].map(({ name }) => name));
  const names = [...old.services.map(({ Spec }) => Spec.Name), ...old.containers.map(nameOf)];
  return names.filter((name) => !chosen.has(name));
}

function secretsThere({ taken }: NewEngine, { made }: Journal): string[] {
  return made.secrets.filter((name) => taken.secrets.includes(name));
}

async function secretValues(
  old: OldEngine,
  { secret = [], except = [] }: MigrateOptions,
  there: readonly string[],
): Promise<Map<string, SecretValue>> {
  const given = readGiven(secret, old.secrets);
  const known = new Map([...readFromContainers(old.secrets, old.containers), ...given]);
  const used = old.services
    .filter(({ Spec }) => !except.includes(Spec.Name))
    .flatMap(({ Spec }) => Spec.TaskTemplate.ContainerSpec?.Secrets ?? []);
  const missing = new Set(used.map(({ SecretName }) => SecretName));
  for (const name of [...known.keys(), ...there]) missing.delete(name);
  const asked = process.stdin.isTTY ? await askFor([...missing]) : [];
  return new Map([...known, ...asked]);
}

function tellPlan(
  plan: MigrationPlan,
  { old, secrets, from, to }: Pick<Preparation, 'old' | 'secrets' | 'from' | 'to'>,
): void {
  const sources = plan.secrets.flatMap(({ Spec }) => {
    const source = secrets.get(Spec.Name)?.from;
    return source === undefined ? [] : [`${Spec.Name}: using the value from ${source}.`];
  });
  const lines = [
    `From dockerd ${old.version} at ${from.socket}`,
    ...comingLines(plan),
    '',
    'Differences after the migration',
    ...[...differences(plan, old, to.socket), ...sources].map((line) => `  ${line}`),
    '',
    diskUseNotice(plan),
    downtimeNotice(plan),
    '',
  ];
  console.log(lines.join('\n'));
}

/** Returns messages about the services and containers that are not running at the end. */
async function execute(
  preparation: Preparation,
  { file, journal, target }: { file: JournalFile; journal: Journal; target: NewEngine },
): Promise<string[]> {
  const { from, to, plan, old } = preparation;
  const now = { ...journal };
  const reach = (phase: Journal['phase']): void => file.write(Object.assign(now, { phase }));
  if (!hasStopped(now)) {
    const names = namesIn(plan);
    for (const kind of kinds) now.made[kind] = [...new Set([...now.made[kind], ...names[kind]])];
    reach('preparing');
    await prepare(preparation, target.taken);
    const specs = new Map(old.services.map(({ Spec }) => [Spec.Name, Spec]));
    now.stopped = {
      services: names.services.map((name) => ({ name, spec: specs.get(name)! })),
      containers: plan.containers.map(({ name, restart, isRunning }) => ({ name, restart, isRunning })),
    };
  }
  const startedMs = performance.now();
  if (now.phase !== 'moved') {
    reach('stopping');
    await end(from, now.stopped);
    for (const copy of await volumeCopies(preparation)) await copyChanges(copy);
    reach('moved');
  }
  const late = await begin(to, await newWorkload(preparation));
  const pause = formatSpan(performance.now() - startedMs);
  reach('done');
  for (const name of readdirSync(file.folder).filter((one) => /\.copied(\.\w+)?$/.test(one)))
    rmSync(join(file.folder, name));
  console.log(
    `\nMigration complete. Downtime: ${pause}, from stopping the first container to starting the last.`,
  );
  console.log(`${await dockerHint(to.socket)}\n${wayBack}`);
  return late;
}

interface Return {
  from: Engine;
  to: Engine;
  file: JournalFile;
  journal: Journal;
  target: NewEngine;
  yes: boolean;
}

async function goBack({ from, to, file, journal, target, yes }: Return): Promise<void> {
  const { stopped } = journal;
  const names = [...stopped.services, ...stopped.containers].map(({ name }) => name);
  if (names.length === 0)
    throw new UserError('nothing to undo: no containers have been migrated from dockerd');
  console.log(
    `These services and containers will stop in Enxame and run on dockerd again: ${names.join(', ')}.\n` +
      "Data written since the migration stays in Enxame's volumes and is not copied back to dockerd.\n",
  );
  await askWhetherToGoOn({ yes });
  file.write({ ...journal, phase: 'returning' });
  const present = stopped.services.filter(({ name }) => target.taken.services.includes(name));
  const services = await Promise.all(
    present.map(async ({ name }) => {
      const { Spec } = await to.get<{ Spec: ServiceSpec }>(`/services/${name}`);
      return { name, spec: Spec };
    }),
  );
  const containers = stopped.containers.filter(({ name }) => target.taken.containers.includes(name));
  await end(to, { services, containers });
  const late = await begin(from, stopped);
  file.write({ ...journal, phase: 'none', stopped: nothing });
  console.log('The services and containers are running on dockerd again.');
  if (late.length > 0) throw new UserError(late.join('\n'));
}

/** Migration copies files on this machine, so it ignores the Docker context. */
function localSocket(): string {
  const host = process.env.DOCKER_HOST;
  if (!host) return nodeSocket;
  if (host.startsWith('unix://')) return host.slice('unix://'.length);
  throw new UserError(
    `DOCKER_HOST is ${host}, but "enxame migrate" only works on the local machine. Run the command on the machine that you want to migrate.`,
  );
}
