/** Changes through Docker's API. Each sends back the stored spec with one field changed, so nothing else is touched. */
import { ApiError } from '#libs/api-client';
import { api } from './session.js';

export interface ServiceSpec {
  Mode: { Replicated?: { Replicas: number } };
  TaskTemplate: { ForceUpdate?: number; ContainerSpec?: { Image: string; Env?: string[] } };
}

export interface NodeSpec {
  Availability: string;
  Labels: Record<string, string>;
}

const attemptsMax = 3;

async function update<Spec>(path: string, change: (spec: Spec) => void): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const { Spec, Version } = await api.json<{ Spec: Spec; Version: { Index: number } }>('GET', path);
    change(Spec);
    try {
      return await api.json('POST', `${path}/update`, { query: { version: Version.Index }, body: Spec });
    } catch (error) {
      // The object changed between the two requests.
      const isOutdated = error instanceof ApiError && error.code === 'version-mismatch';
      if (!isOutdated || attempt === attemptsMax) throw error;
    }
  }
}

export const updateService = (id: string, change: (spec: ServiceSpec) => void): Promise<void> =>
  update(`/services/${id}`, change);
export const updateNode = (id: string, change: (spec: NodeSpec) => void): Promise<void> =>
  update(`/nodes/${id}`, change);
