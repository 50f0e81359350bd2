/** Runs end-to-end files, each in its own process, several at a time. */
import { Turns } from '#libs/concurrency';
import { busyShareDuring } from '../bench/idle-machine.js';
import { aloneFiles, filesToRepeat, findEndToEndFiles, ipv6Files, longFiles } from '../suites.js';
import { extraCertificates, mocha, type Output, type Results } from './commands.js';

/** A test cluster spends part of its time waiting, so it takes three to keep two processors busy. */
const filesInParallel = 3;
/** Some files mostly wait for timers. One more file starts whenever the processors are less busy than this. */
const busyShareMax = 0.75;

export const endToEndFiles = findEndToEndFiles();

/** Files that ran twice, with their first failure. */
export const repeated: string[] = [];

const pathOf = (name: string): string => `dist/e2e/${endToEndFiles.get(name)}`;

const ipv6Turns = new Turns();

function runFile(name: string, output: Output): Promise<Results> {
  const environment: Record<string, string> = {};
  if (name === 'readme' && extraCertificates !== undefined)
    environment['NODE_EXTRA_CA_CERTS'] = extraCertificates;
  const run = () => mocha({ files: [pathOf(name)], timeoutMs: 120_000, output, environment });
  return ipv6Files.includes(name) ? ipv6Turns.take(run) : run();
}

/** Until `earlierLanes` have finished, one file fewer runs at a time, because they take a processor. */
export async function endToEnd(
  names: readonly string[],
  output: Output,
  earlierLanes?: Promise<unknown>,
): Promise<Results> {
  const results: Results = {};
  const take = async (waiting: string[], shown: Output): Promise<void> => {
    for (let name = waiting.shift(); name !== undefined; name = waiting.shift())
      Object.assign(results, await runFile(name, shown));
  };
  const together = [...new Set([...longFiles, ...names])].filter(
    (name) => names.includes(name) && !aloneFiles.includes(name),
  );
  const lanes = Array.from({ length: filesInParallel }, async (_, place) => {
    if (place === filesInParallel - 1) await earlierLanes;
    await take(together, names.length === 1 ? output : 'shown at the end');
  });
  while (together.length > 0)
    if ((await busyShareDuring(3_000)) < busyShareMax) await take(together.splice(0, 1), 'shown at the end');
  await Promise.all(lanes);
  await take(
    names.filter((name) => aloneFiles.includes(name)),
    output,
  );
  const failed = names.flatMap((name) => {
    const result = results[pathOf(name)];
    return result?.failures ? [{ name, hasFailedAssertion: false, ...result }] : [];
  });
  for (const { name, firstFailure } of filesToRepeat(failed)) {
    console.log(`\n== second run: ${name}`);
    repeated.push(`${name}: ${firstFailure}`);
    Object.assign(results, await runFile(name, output));
  }
  return results;
}
