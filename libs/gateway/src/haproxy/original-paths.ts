/** Routes are chosen by the normalized path. Where it is safe, the task still gets the original, which a signature may cover. */
import { memoized } from '#libs/model';
import type { MapEntries, Middleware, Route } from '../contract.js';
import { matchersOf } from '../rules/match.js';
import { backendName, mapFiles } from './names.js';
import { word } from './text.js';

/** These middlewares neither guard a path nor rewrite it. */
const neutralKinds: readonly Middleware['kind'][] = [
  'body-limit',
  'compress',
  'cors',
  'headers',
  'rate-limit',
  'redirect-pattern',
  'redirect-scheme',
];

const entriesOf = memoized((route: Route): [string, 'some-paths' | 'all-paths'][] => {
  if (!route.middlewares.every(({ kind }) => neutralKinds.includes(kind))) return [];
  const hasPath = route.rules.some(({ match }) =>
    matchersOf(match).some(({ kind }) => kind.startsWith('path')),
  );
  return [[backendName(route), hasPath ? 'some-paths' : 'all-paths']];
});

export function originalsMap(routes: readonly Route[]): MapEntries {
  return new Map(routes.flatMap(entriesOf));
}

const served = `var(txn.route),map_str(${mapFiles.originals})`;

/** Frontend lines for after the route is chosen. */
export const originalPathRules = [
  // Detect `..` segments. A route for `/api` matches `/admin/../api`, which a task may read as a page below `/admin`.
  `acl climbs var(req.original) -m reg -i ${word(String.raw`^[^?]*/(?:\.|%2e){2}(?:[/?]|$)`)}`,
  `http-request set-pathq %[var(req.original)] if !plain !guarded { ${served} -m str all-paths } || !plain !guarded !climbs { ${served} -m found }`,
];
