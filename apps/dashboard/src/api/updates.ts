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

export interface Edited<Spec> {
  spec: Spec;
  /** Fails if somebody else has changed the spec since it was read. */
  save(): Promise<void>;
}

async function edit<Spec>(path: string, change: (spec: Spec) => void): Promise<Edited<Spec>> {
  const { Spec: spec, Version } = await api.json<{ Spec: Spec; Version: { Index: number } }>('GET', path);
  change(spec);
  const save = (): Promise<void> =>
    api
      .json<void>('POST', `${path}/update`, { query: { version: Version.Index }, body: spec })
      .catch((error: unknown) => {
        if (!(error instanceof ApiError && error.code === 'version-mismatch')) throw error;
        throw new Error('nothing was saved, because somebody else has just made a change. Try again');
      });
  return { spec, save };
}

export const editService = (id: string, change: (spec: ServiceSpec) => void): Promise<Edited<ServiceSpec>> =>
  edit(`/services/${id}`, change);
export const editNode = (id: string, change: (spec: NodeSpec) => void): Promise<Edited<NodeSpec>> =>
  edit(`/nodes/${id}`, change);
