/** True under `npm run test:release`. */
const isReleaseRun = process.env['ENXAME_TEST_RELEASE'] === '1';

/** For a slow step that few changes affect, in a file that every run includes. No later step may depend on it. */
export function itForRelease(title: string, test: Mocha.AsyncFunc): void {
  if (isReleaseRun) it(title, test);
}
