/** Runs end-to-end files, each in its own process, several at a time. */
import { Turns } from '#libs/concurrency';
import { aloneFiles, filesToRepeat, findEndToEndFiles, ipv6Files, longFiles } from '../suites.js';
import { extraCertificates, mocha, type Output, type Results } from './commands.js';
import { runInPool } from './pool.js';

export const endToEndFiles = findEndToEndFiles();

/** Files that ran twice, with their first failure. */
export const repeated: string[] = [];

const pathOf = (name: string): string => `dist/e2e/${endToEndFiles.get(name)}`;

const ipv6Turns = new Turns();

function runFile(name: string, output: Output): Promise<Results> {
  const environment: Record<string, string> = {};
  if (name === 'readme' && extraCertificates !== undefined)
    environment['NODE_EXTRA_CA_CERTS'] = extraCertificates;
  // A file's steps build on each other, so after a failure each further one would only wait for its time limit.
  const options = ['--bail'];
  const run = () => mocha({ files: [pathOf(name)], options, timeoutMs: 120_000, output, environment });
  return ipv6Files.includes(name) ? ipv6Turns.take(run) : run();
}

export async function endToEnd(
  names: readonly string[],
  output: Output,
  earlierLanes?: Promise<unknown>,
): Promise<Results> {
  const results: Results = {};
  const run = async (name: string, shown: Output): Promise<void> => {
    Object.assign(results, await runFile(name, shown));
    console.log(`== ${name} ended after ${(process.uptime() / 60).toFixed(1)} minutes of this run`);
  };
  const together = [...new Set([...longFiles, ...names])].filter(
    (name) => names.includes(name) && !aloneFiles.includes(name),
  );
  await runInPool(
    together,
    (name) => run(name, names.length === 1 ? output : 'shown at the end'),
    earlierLanes,
  );
  for (const name of names) if (aloneFiles.includes(name)) await run(name, output);
  const failed = names.flatMap((name) => {
    const result = results[pathOf(name)];
    return result?.failures ? [{ name, ...result }] : [];
  });
  for (const { name, firstFailure } of filesToRepeat(failed)) {
    console.log(`\n== second run: ${name}, after: ${firstFailure}`);
    repeated.push(`${name}: ${firstFailure}`);
    await run(name, output);
  }
  return results;
}
