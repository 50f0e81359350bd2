/** Reads names and credentials from the requests for images and plugins. */
import { parseRegistryAuth, type ApiRequest } from '#libs/docker-api';
import type { RegistryAuth } from '#libs/model';

export function nameOf(request: ApiRequest): string {
  return request.params['name'] ?? '';
}

export function authOf(request: ApiRequest): RegistryAuth | undefined {
  return parseRegistryAuth([request.headers['x-registry-auth'] ?? []].flat()[0]);
}

/** Joins the repository and the `tag` parameter. Undefined if there is no repository. */
export function repositoryAndTag(query: URLSearchParams, repository = query.get('repo')): string | undefined {
  if (!repository) return undefined;
  return query.get('tag') ? `${repository}:${query.get('tag')}` : repository;
}
