/** Docker's routes that this version does not have: each answers 501 naming its feature, never a silent success. */
import type { Route } from '#libs/docker-api';
import { EnxameError } from '#libs/model';

const missing: readonly (readonly [Route['method'], string, string])[] = [
  ['PUT', '/volumes/:name', 'docker volume update'],
];

export const unsupportedRoutes: readonly Route[] = missing.map(([method, path, feature]) => ({
  method,
  path,
  async handler() {
    throw new EnxameError('not-implemented', `${feature} is not implemented yet (${method} ${path})`);
  },
}));
